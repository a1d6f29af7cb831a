//! The forwarding thread of one direction: reads from one TUN device, applies the path, and writes to the other.
//!
//! When idle, it sleeps in `ppoll` until a packet arrives or is due. When busy, it pauses briefly between rounds to
//! batch packets, which halves CPU use at 500 Mbit/s and delays packets by at most that pause. It never spins, because
//! the programs under test need the CPU.

use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::Context;
use hdrhistogram::Histogram;
use rustix::event::{EventfdFlags, PollFd, PollFlags, Timespec, eventfd, poll};
use rustix::fd::OwnedFd;
use rustix::io::Errno;

use crate::clock;
use crate::command_queue::{CommandReceiver, CommandSender, command_channel};
use crate::path::{Departure, Path, Verdict};
use crate::priority;
use crate::report::WayReport;
use crate::settings::PathSettings;
use crate::tun::{MTU, Tun};

/// Maximum reads before due packets are written.
const BATCH: usize = 32;

/// Pause between busy rounds.
const REST: Timespec = Timespec { tv_sec: 0, tv_nsec: 50_000 };

/// A command to the forwarding thread.
enum Command {
    /// Replaces the path, and resets the statistics and the clock.
    Begin(Box<PathSettings>, u64, SyncSender<()>),
    Change(Box<PathSettings>),
    Cut(bool),
    Report(SyncSender<WayReport>),
    Queue(SyncSender<Option<Duration>>),
    Stop,
}

/// The handle of a direction's thread.
pub(crate) struct Forwarder {
    orders: CommandSender<Command>,
    wakeup: Arc<OwnedFd>,
    thread: Option<JoinHandle<()>>,
}

impl Forwarder {
    /// Starts the thread with a pass-through path.
    pub(crate) fn start(name: &str, from: Arc<Tun>, to: Arc<Tun>) -> anyhow::Result<Self> {
        let wakeup =
            Arc::new(eventfd(0, EventfdFlags::NONBLOCK | EventfdFlags::CLOEXEC).context("make an eventfd")?);
        let (orders, receiver) = command_channel();
        let direction = Direction {
            from,
            to,
            wakeup: Arc::clone(&wakeup),
            orders: receiver,
            path: Path::new(PathSettings::default(), 0),
            began: clock::now(),
            cpu_before: Duration::ZERO,
            stats: WayReport::default(),
            late_ns: lateness(),
            realtime: false,
        };
        let thread = std::thread::Builder::new().name(name.to_owned());
        let thread = thread.spawn(move || direction.run()).context("start a thread")?;
        Ok(Self { orders, wakeup, thread: Some(thread) })
    }

    pub(crate) fn begin(&self, settings: PathSettings, seed: u64) {
        let (done, begun) = std::sync::mpsc::sync_channel(1);
        self.order(Command::Begin(Box::new(settings), seed, done));
        // This fails only if the thread has died, which the report will show.
        let _ = begun.recv();
    }

    pub(crate) fn change(&self, settings: PathSettings) {
        self.order(Command::Change(Box::new(settings)));
    }

    pub(crate) fn cut(&self, cut: bool) {
        self.order(Command::Cut(cut));
    }

    /// None if the thread is gone.
    pub(crate) fn report(&self) -> Option<WayReport> {
        self.ask(Command::Report)
    }

    /// The current queueing delay. `None` if the thread has died or the rate is zero.
    pub(crate) fn queue(&self) -> Option<Duration> {
        self.ask(Command::Queue).flatten()
    }

    fn ask<T>(&self, order: impl FnOnce(SyncSender<T>) -> Command) -> Option<T> {
        let (answer, answered) = std::sync::mpsc::sync_channel(1);
        self.order(order(answer));
        answered.recv().ok()
    }

    fn order(&self, order: Command) {
        self.orders.send(order);
        let _ = rustix::io::write(&*self.wakeup, &1_u64.to_ne_bytes());
    }
}

impl Drop for Forwarder {
    fn drop(&mut self) {
        self.order(Command::Stop);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

struct Direction {
    from: Arc<Tun>,
    to: Arc<Tun>,
    wakeup: Arc<OwnedFd>,
    orders: CommandReceiver<Command>,
    path: Path<Box<[u8]>>,
    began: Instant,
    cpu_before: Duration,
    stats: WayReport,
    late_ns: Histogram<u64>,
    realtime: bool,
}

impl Direction {
    fn run(mut self) {
        self.realtime = priority::raise(priority::FORWARDING);
        let mut running = true;
        while running {
            if let Err(error) = self.round() {
                self.stats.failed.get_or_insert(error.to_string());
                // Forwarding has failed, but keep serving commands.
                std::thread::sleep(Duration::from_millis(10));
            }
            running = self.handle_commands();
        }
    }

    /// Forwards available packets, then sleeps unless more are waiting.
    fn round(&mut self) -> std::io::Result<()> {
        let moved_before = self.stats.packets_in + self.stats.packets_out;
        if self.read()? {
            return self.write();
        }
        self.write()?;
        if self.stats.packets_in + self.stats.packets_out > moved_before {
            poll(&mut [], Some(&REST)).or_else(ignore_interruption)?;
            return Ok(());
        }
        self.wait()
    }

    /// True if there may be more to read.
    fn read(&mut self) -> std::io::Result<bool> {
        // Larger than the MTU, to detect oversized packets.
        let mut buffer = [0; MTU + 100];
        for _ in 0..BATCH {
            let Some(bytes) = self.from.read(&mut buffer)? else { return Ok(false) };
            if bytes > MTU {
                return Err(std::io::Error::other(format!(
                    "the kernel handed out {bytes} bytes: offloads are on"
                )));
            }
            let size = u32::try_from(bytes).unwrap_or(u32::MAX);
            self.stats.packets_in += 1;
            self.stats.bytes_in += u64::from(size);
            if let Verdict::Dropped(cause) = self.path.push(self.now(), size, Box::from(&buffer[..bytes])) {
                self.stats.dropped.count(cause);
            }
            self.stats.queue_bytes_max = self.stats.queue_bytes_max.max(self.path.queue_bytes());
        }
        Ok(true)
    }

    fn write(&mut self) -> std::io::Result<()> {
        let mut now = self.now();
        while let Some(Departure { due, packet }) = self.path.pop(now) {
            match self.to.write(&packet) {
                Ok(()) => {
                    self.stats.packets_out += 1;
                    self.stats.bytes_out += packet.len() as u64;
                }
                Err(error) if error.raw_os_error() == Some(libc::EBADFD) => return Err(error),
                Err(_) => self.stats.refused += 1,
            }
            let late = now.saturating_sub(due);
            self.late_ns.saturating_record(u64::try_from(late.as_nanos()).unwrap_or(u64::MAX));
            now = self.now();
        }
        Ok(())
    }

    fn wait(&self) -> std::io::Result<()> {
        let left = self.path.poll_timeout().map(|due| due.saturating_sub(self.now()));
        let left = left.and_then(|left| Timespec::try_from(left).ok());
        let mut ready = [
            PollFd::from_borrowed_fd(self.from.fd(), PollFlags::IN),
            PollFd::new(&*self.wakeup, PollFlags::IN),
        ];
        poll(&mut ready, left.as_ref()).or_else(ignore_interruption)?;
        if ready[1].revents().contains(PollFlags::IN) {
            // Clear the eventfd before reading commands, so that no wakeup is lost.
            rustix::io::read(&*self.wakeup, &mut [0_u8; 8])?;
        }
        Ok(())
    }

    /// Handles pending commands. Returns false if the thread should stop.
    fn handle_commands(&mut self) -> bool {
        loop {
            match self.orders.take() {
                Some(Command::Begin(settings, seed, done)) => {
                    self.began = clock::now();
                    self.cpu_before = clock::thread_cpu();
                    self.path = Path::new(*settings, seed);
                    self.stats = WayReport::default();
                    self.late_ns = lateness();
                    let _ = done.send(());
                }
                Some(Command::Change(settings)) => self.path.reconfigure(self.now(), *settings),
                Some(Command::Cut(true)) => self.path.cut(),
                Some(Command::Cut(false)) => self.path.heal(),
                Some(Command::Report(answer)) => {
                    let _ = answer.send(self.report());
                }
                Some(Command::Queue(answer)) => {
                    let now = self.now();
                    let _ = answer.send(self.path.queue(now));
                }
                Some(Command::Stop) => return false,
                None => return true,
            }
        }
    }

    fn report(&self) -> WayReport {
        let cpu = clock::thread_cpu().saturating_sub(self.cpu_before);
        WayReport {
            packets_inside: self.path.packets_inside() as u64,
            late_us_p99: self.late_ns.value_at_quantile(0.99) / 1000,
            late_us_max: self.late_ns.max() / 1000,
            realtime: self.realtime,
            cpu_ms: u64::try_from(cpu.as_millis()).unwrap_or(u64::MAX),
            ..self.stats.clone()
        }
    }

    /// Time since the path was started.
    fn now(&self) -> Duration {
        clock::now().saturating_duration_since(self.began)
    }
}

fn ignore_interruption(error: Errno) -> Result<usize, Errno> {
    if error == Errno::INTR { Ok(0) } else { Err(error) }
}

/// A histogram of nanoseconds up to one minute, with two significant digits.
fn lateness() -> Histogram<u64> {
    Histogram::new_with_max(60_000_000_000, 2)
        .unwrap_or_else(|_| unreachable!("the bounds are constant and valid"))
}

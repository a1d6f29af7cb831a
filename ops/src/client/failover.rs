//! Finds a living node behind one name, and repeats what can be repeated when that node is lost.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;
use std::{fmt, io, thread};

use ureq::{Agent, Error};

use super::connection::Dialer;

/// How long a request is repeated: enough for an election, and for a load balancer to notice a dead node.
const PATIENCE: Duration = Duration::from_secs(12);
const PAUSE: Duration = Duration::from_millis(400);
/// The lead that each address has over the next one, so that a healthy hub is always asked at the same node.
const HEAD_START: Duration = Duration::from_millis(300);

/// Whether a request may arrive twice.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    Reads,
    Changes,
}

/// An error that another node might not have.
#[derive(Debug)]
pub(crate) struct Lost {
    pub(super) stage: Stage,
    pub(super) message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// There was no connection.
    NotSent,
    /// The node may have got the request. A proxy's 502, 503 and 504 don't rule that out.
    NotAnswered,
}

impl Lost {
    pub(crate) fn in_the_answer(message: String) -> Self {
        Self { stage: Stage::NotAnswered, message }
    }
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Lost {}

impl Stage {
    /// `None` if trying again won't help, as with a wrong certificate.
    pub(super) fn of(error: &Error) -> Option<Self> {
        use io::ErrorKind::*;
        match error {
            Error::Timeout(ureq::Timeout::Connect) => Some(Self::NotSent),
            Error::Io(error) => match error.kind() {
                ConnectionRefused => Some(Self::NotSent),
                ConnectionReset | ConnectionAborted | BrokenPipe | UnexpectedEof | HostUnreachable => {
                    Some(Self::NotAnswered)
                }
                _ => None,
            },
            _ => None,
        }
    }
}

#[derive(Clone)]
struct Node {
    /// `None` if the name has only one.
    address: Option<SocketAddr>,
    agent: Agent,
}

#[derive(Default)]
struct Known {
    /// Looked up at the first request.
    addresses: Vec<SocketAddr>,
    node: Option<Node>,
    /// Until then a failure to connect is reported at once: the address may be mistyped.
    was_reached: bool,
}

impl Known {
    fn address(&self) -> Option<SocketAddr> {
        self.node.as_ref()?.address
    }
}

/// The nodes behind a name.
pub(super) struct Failover {
    dialer: Arc<Dialer>,
    known: Mutex<Known>,
}

impl Failover {
    pub(super) fn new(dialer: Arc<Dialer>) -> Self {
        Self { dialer, known: Mutex::default() }
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// From now on, only the node that answered last is asked.
    pub(super) fn stay(&self) {
        let mut known = self.known();
        if let Some(address) = known.address() {
            known.addresses = vec![address];
        }
    }

    /// Runs `attempt` until it ends otherwise than with [`Lost`], if `effect` allows that. `explain` words the failure
    /// to find a node.
    pub(super) fn run<T>(
        &self,
        effect: Effect,
        explain: impl Fn(&Error) -> anyhow::Error,
        mut attempt: impl FnMut(&Agent) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let mut first_failure = None;
        // Only on a new connection is it certain that a dead node didn't get the request.
        let mut is_fresh = effect == Effect::Changes;
        loop {
            let (error, stage) = match self.node(is_fresh) {
                Err(error) => (explain(&error), Some(Stage::NotSent)),
                Ok(node) => match attempt(&node.agent) {
                    Ok(answer) => {
                        self.known().was_reached = true;
                        return Ok(answer);
                    }
                    Err(error) => {
                        let stage = error.downcast_ref::<Lost>().map(|lost| lost.stage);
                        (error, stage)
                    }
                },
            };
            match (stage, effect) {
                (Some(Stage::NotAnswered), Effect::Changes) => anyhow::bail!(
                    "{error} It is not known whether the change was made: check before you repeat it."
                ),
                (Some(Stage::NotAnswered), Effect::Reads) => self.known().was_reached = true,
                (Some(Stage::NotSent), _) if self.known().was_reached => {}
                _ => return Err(error),
            }
            if first_failure.is_none() {
                eprintln!("note: no answer from {}; trying again", self.dialer.base);
            }
            if first_failure.get_or_insert_with(wire::clock::now).elapsed() >= PATIENCE {
                return Err(error);
            }
            thread::sleep(PAUSE);
            is_fresh = true;
        }
    }

    /// Moves on if the present node can't serve and another one can. Returns whether it did.
    pub(super) fn leave_unready_node(&self) -> bool {
        let before = self.known().address();
        before.is_some() && self.node(true).is_ok_and(|node| node.address != before)
    }

    fn node(&self, is_fresh: bool) -> Result<Node, Error> {
        let mut known = self.known();
        if let Some(node) = known.node.clone().filter(|_| !is_fresh) {
            return Ok(node);
        }
        if known.addresses.is_empty() {
            known.addresses = self.dialer.addresses()?;
        }
        let last = known.address();
        let node = if known.addresses.len() == 1 && last.is_none() {
            Node { address: None, agent: self.dialer.agent() }
        } else {
            known.addresses.sort_by_key(|address| Some(*address) != last);
            let address = choose(&self.dialer, &known.addresses)?;
            known.was_reached = true;
            Node { address: Some(address), agent: self.dialer.agent_for(address) }
        };
        Ok(known.node.insert(node).clone())
    }
}

/// The first node that is ready. Failing that, the first that answers at all: its status says what is wrong.
fn choose(dialer: &Arc<Dialer>, addresses: &[SocketAddr]) -> Result<SocketAddr, Error> {
    let (sender, answers) = mpsc::sync_channel(addresses.len());
    let (mut sender, mut waiting) = (Some(sender), addresses.iter().copied().enumerate());
    let (mut unready, mut failure) = (Vec::new(), Error::HostNotFound);
    loop {
        match waiting.next().zip(sender.clone()) {
            Some(((rank, address), sender)) => {
                let dialer = dialer.clone();
                thread::spawn(move || sender.send((rank, dialer.is_ready(address))).is_ok());
            }
            None => sender = None,
        }
        match answers.recv_timeout(HEAD_START) {
            Ok((rank, Ok(true))) => return Ok(addresses[rank]),
            Ok((rank, Ok(false))) => unready.push(rank),
            // A wrong certificate says more than a refused connection.
            Ok((_, Err(error))) => {
                if matches!(failure, Error::HostNotFound) || Stage::of(&error).is_none() {
                    failure = error;
                }
            }
            Err(mpsc::RecvTimeoutError::Timeout) => {}
            Err(mpsc::RecvTimeoutError::Disconnected) => {
                return unready.iter().min().map(|rank| addresses[*rank]).ok_or(failure);
            }
        }
    }
}

#[cfg(test)]
impl Failover {
    /// As if the name had these addresses.
    pub(super) fn resolve_to(&self, addresses: Vec<SocketAddr>) {
        self.known().addresses = addresses;
    }
}

//! `holdfast-wan`: the WAN emulator's command line.

mod arguments;

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, ensure};
use arguments::Arguments;
use clap::Parser;
use tokio::signal::unix::{Signal, SignalKind, signal};
use wan::netns::{Netns, OwnedNamespace};
use wan::prove::{self, Check};
use wan::{Report, Wan};

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let done = if arguments.prove { prove(arguments.json) } else { run(&arguments) };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("holdfast-wan: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Runs the emulator. Returns false if the emulation was faulty.
fn run(arguments: &Arguments) -> anyhow::Result<bool> {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().context("start a runtime")?;
    runtime.block_on(async {
        // Install signal handlers first, so that an early Ctrl-C still cleans up.
        let mut ends = Shutdown::new()?;
        let (a, b) = arguments.ends()?;
        let settings = arguments.settings()?;
        let mut made = Vec::new();
        for netns in [&a.netns, &b.netns].into_iter().filter(|netns| !netns.exists()) {
            ensure!(arguments.create, "{netns} does not exist: create it, or pass --create");
            if let Netns::Named(name) = netns {
                made.push(OwnedNamespace::new(name)?);
            }
        }
        let wan = Wan::start(&a, &b, &settings)?;
        eprintln!("{} in {} and {} in {} are joined", a.address, a.netns, b.address, b.netns);
        println!("ready");
        ends.wait(arguments.for_s).await;
        finish(&wan, arguments.json)
    })
}

fn finish(wan: &Wan, json: bool) -> anyhow::Result<bool> {
    let report = wan.report()?;
    println!(
        "{}",
        if json { serde_json::to_string(&report)? } else { serde_json::to_string_pretty(&report)? }
    );
    Ok(print_problems(&report))
}

/// Prints any forwarding problems. Returns true if there were none.
fn print_problems(report: &Report) -> bool {
    let mut good = true;
    for (name, way) in [("A to B", &report.a_to_b), ("B to A", &report.b_to_a)] {
        if let Some(why) = &way.failed {
            eprintln!("holdfast-wan: {name} ended early: {why}");
            good = false;
        }
        if way.unread > 0 {
            eprintln!(
                "holdfast-wan: {name}: {} packets arrived too fast for this machine and were dropped \
                 in addition to the configured loss",
                way.unread
            );
            good = false;
        }
    }
    good
}

fn prove(json: bool) -> anyhow::Result<bool> {
    let proof = prove::run(|check| {
        let Check { name, asked, measured, unit, cpu_percent, late_us_p99, ok } = check;
        let verdict = if *ok { "holds" } else { "DOES NOT HOLD" };
        eprintln!(
            "{name:17} asked {asked:8.1}  measured {measured:8.2} {unit:8} processor {cpu_percent:5.1} %  \
             late {late_us_p99:5} us (p99)  {verdict}"
        );
    })?;
    eprintln!("carries {} full-size packets/s in one direction", proof.carried_packets_per_s);
    println!("{}", if json { serde_json::to_string(&proof)? } else { serde_json::to_string_pretty(&proof)? });
    Ok(proof.ok)
}

/// Waits for a termination signal or a timeout.
struct Shutdown {
    interrupt: Signal,
    terminate: Signal,
}

impl Shutdown {
    fn new() -> anyhow::Result<Self> {
        let listen = |kind| signal(kind).context("listen for signals");
        Ok(Self { interrupt: listen(SignalKind::interrupt())?, terminate: listen(SignalKind::terminate())? })
    }

    async fn wait(&mut self, for_s: Option<f64>) {
        let time = async {
            match for_s {
                Some(seconds) => tokio::time::sleep(Duration::from_secs_f64(seconds)).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            () = time => {}
        }
    }
}

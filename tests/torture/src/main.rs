//! `holdfast-torture`: checks that acked footage survives crashes, power cuts and disk failures.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use serde_json::Value;
use torture::schedules::{Defects, Rule};
use torture::{
    datacenter, disk_lost, disks, full, history, hostile, hub, kill, power, recovery, rot, schedules, store,
};

#[derive(Parser)]
#[command(
    name = "holdfast-torture",
    version,
    about = "Check that acked footage survives faults (needs root)"
)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// Random seed; always printed so that a run can be repeated
    #[arg(long, global = true)]
    seed: Option<u64>,
    /// Sites encrypt their footage, in `kill`, `power`, `rot`, `disks`, `disk-lost`, `full` and `history`
    #[arg(long, global = true)]
    encrypt: bool,
    /// Print a JSON summary as the last line of output
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum Command {
    /// Kill each daemon under load, at random times and at every failpoint
    Kill {
        /// Kills per daemon
        #[arg(long, default_value_t = 100)]
        times: u32,
    },
    /// Cut the power at site and hub, losing unsynced data
    Power {
        /// Power cuts per side
        #[arg(long, default_value_t = 100)]
        times: u32,
        /// Make disks ignore syncs; the test is then expected to fail
        #[arg(long)]
        lying_disks: bool,
    },
    /// Flip bits in segments at site and hub, then scrub each once
    Rot {
        /// Segments to corrupt per side
        #[arg(long, default_value_t = 20)]
        bits: usize,
    },
    /// Run random workloads on an archive, each ending in a power cut
    Schedules {
        /// Number of seeds
        #[arg(long, default_value_t = 10_000)]
        seeds: u64,
        /// First seed
        #[arg(long, default_value_t = 0)]
        from: u64,
        /// Make disks ignore syncs; the test is then expected to fail
        #[arg(long)]
        lying_disks: bool,
        /// Disable a durability rule; the test is then expected to fail
        #[arg(long, value_name = "RULE", conflicts_with = "lying_disks")]
        without: Option<Rule>,
    },
    /// Measure crash recovery time for a large archive
    Recovery {
        /// Number of segments in the archive
        #[arg(long, default_value_t = 100_000)]
        segments: u64,
    },
    /// Child process of `recovery`
    #[command(hide = true)]
    RecoverOnce { dir: PathBuf },
    /// Child process of `schedules`
    #[command(hide = true)]
    Record {
        dir: PathBuf,
        seed: u64,
        #[arg(long)]
        without: Option<Rule>,
    },
    /// Remove and return one of two disks, at site and hub
    Disks {
        /// Rounds per side
        #[arg(long, default_value_t = 1)]
        rounds: u32,
    },
    /// Remove one of two disks and write it off, at site and hub
    DiskLost,
    /// Play a random history of operations and faults, and check every answer against a model
    History(history::Args),
    /// Attack a hub with a stolen site certificate
    Hostile {
        /// Run only this attack
        #[arg(long)]
        only: Option<String>,
    },
    /// Ask three hub nodes the same, then kill, pause and cut off each in turn
    Hub {
        /// Stop after this many of the nine faults; the first three are of each kind and hit each node
        #[arg(long, default_value_t = hub::FAULTS, value_parser = clap::value_parser!(u8).range(..=i64::from(hub::FAULTS)))]
        faults: u8,
    },
    /// Lose the nodes of a hub with an object store, and give the store bad days
    Store(store::Args),
    /// Destroy each of a hub's datacenters with its part of the store, and kill a recorder meanwhile
    Datacenter(datacenter::Args),
    /// Fill, free, remove and return the disks of site and hub
    Full {
        /// Rounds per side
        #[arg(long, default_value_t = 1)]
        rounds: u32,
    },
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let seed = arguments.seed.unwrap_or_else(wire::clock::seed);
    eprintln!("--seed {seed}");
    if arguments.encrypt {
        testbed::rig::encrypt_all_rigs();
    }
    match run(&arguments, seed) {
        Ok((holds, summary)) => {
            if !summary.is_null() {
                println!("{summary}");
            }
            if holds { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(error) => {
            eprintln!("holdfast-torture: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &Arguments, seed: u64) -> anyhow::Result<(bool, Value)> {
    match &arguments.command {
        Command::Kill { times } => kill::run(*times, seed).map(|outcome| (outcome.passed(), outcome.json())),
        Command::Schedules { seeds, from, lying_disks, without } => {
            let wrong = Defects { lying_disks: *lying_disks, without: *without };
            schedules::run(*seeds, *from, wrong).map(|outcome| (outcome.passed(), outcome.json()))
        }
        Command::Record { dir, seed, without } => {
            schedules::recorder::run(dir, *seed, *without).map(|()| (true, Value::Null))
        }
        Command::Rot { bits } => rot::run(*bits, seed).map(|outcome| (outcome.passed(), outcome.json())),
        Command::Recovery { segments } => {
            recovery::run(*segments).map(|outcome| (outcome.passed(), outcome.json()))
        }
        Command::RecoverOnce { dir } => recovery::once(dir).map(|recovered| (true, recovered.into())),
        Command::Disks { rounds } => disks::run(*rounds).map(|outcome| (outcome.passed(), outcome.json())),
        Command::History(args) => {
            history::run(args, seed, arguments.encrypt).map(|outcome| (outcome.passed(), outcome.json()))
        }
        Command::DiskLost => disk_lost::run().map(|outcome| (outcome.passed(), outcome.json())),
        Command::Hostile { only } => {
            hostile::run(only.as_deref()).map(|outcome| (outcome.passed(), outcome.json()))
        }
        Command::Hub { faults } => hub::run(*faults).map(|outcome| (outcome.passed(), outcome.json())),
        Command::Store(args) => {
            let outcome = store::run(args, seed);
            Ok((outcome.passed(), outcome.json()))
        }
        Command::Datacenter(args) => {
            let outcome = datacenter::run(args, seed);
            Ok((outcome.passed(), outcome.json()))
        }
        Command::Full { rounds } => full::run(*rounds).map(|outcome| (outcome.passed(), outcome.json())),
        Command::Power { times, lying_disks } => {
            power::run(*times, seed, *lying_disks).map(|outcome| (outcome.passed(), outcome.json()))
        }
    }
}

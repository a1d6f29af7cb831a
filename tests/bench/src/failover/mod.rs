//! `holdfast-bench failover`: the length of a failover's recording gap, and its breakdown.
//!
//! Recorders are repeatedly killed, stopped or put into maintenance while their cameras stay up. Several hub nodes
//! decide, across an emulated WAN.

mod flapping;
mod listeners;
mod sample;
mod summary;
mod trials;

use std::time::Duration;

use anyhow::ensure;
use testbed::rig::CameraPlan;

use crate::lab::{CameraAccess, Lab, LabOptions, SiteOptions};
use sample::Sample;

const CAMERAS: [&str; 2] = ["till-1", "door-1"];
/// One keyframe a second, the camera server's default.
const CAMERA: &str = "codec=h264,size=320x180,kbit=300";

/// Arguments of `holdfast-bench failover`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Args {
    /// How much of the standby is ready beforehand
    #[arg(long, value_enum, default_value_t = Tier::Warm)]
    tier: Tier,
    /// What happens to the site
    #[arg(long, value_enum, default_value_t = Trigger::Kill)]
    by: Trigger,
    /// When the cameras send a keyframe
    #[arg(long, value_enum, default_value_t = Keyframes::Regular)]
    keyframes: Keyframes,
    /// For how long the line flaps, with `--by flap`
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=600))]
    minutes: u64,
    /// How the hub reaches the cameras; `route,gateway` measures both and compares them
    #[arg(long, value_enum, value_delimiter = ',', default_value = "route")]
    through: Vec<CameraAccess>,
    /// Sites that fail independently of each other; `--by leader` and `--by flap` use one
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=16))]
    sites: u8,
    /// How often, at all sites together
    #[arg(long, default_value_t = 10)]
    times: u32,
    /// Hub nodes that vote: 1, 3 or 5
    #[arg(long, default_value_t = 3)]
    voters: usize,
    /// Round trip between site and hub
    #[arg(long, default_value_t = 50)]
    rtt_ms: u32,
    /// Keep this many event streams and a slow reader connected to each hub node
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=200))]
    event_streams: Option<u8>,
    /// The last line of the output is one JSON object
    #[arg(long)]
    json: bool,
}

impl Args {
    fn sites(&self) -> u8 {
        if matches!(self.by, Trigger::Leader | Trigger::Flap) { 1 } else { self.sites }
    }
}

#[derive(clap::ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
#[value(rename_all = "kebab-case")]
enum Trigger {
    /// Its recorder is killed
    Kill,
    /// Its recorder falls silent without closing its connections, as in a power cut
    Power,
    /// Its line is cut and healed again and again, and nothing must be taken over
    Flap,
    /// Its recorder is stopped in good order, and says goodbye
    Shutdown,
    /// It is put into maintenance, and its recorder is killed then
    Maintenance,
    /// A person moves it, kills its recorder then, and gives it back
    Person,
    /// Its recorder is killed, and the leader of the hub's nodes while they are about it
    Leader,
}

impl Trigger {
    fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Power => "power",
            Self::Flap => "flap",
            Self::Shutdown => "shutdown",
            Self::Maintenance => "maintenance",
            Self::Person => "person",
            Self::Leader => "leader",
        }
    }

    /// Whether the hub knows in advance.
    fn is_planned(self) -> bool {
        matches!(self, Self::Shutdown | Self::Maintenance | Self::Person)
    }
}

#[derive(clap::ValueEnum, Clone, Copy, Debug, PartialEq, Eq)]
enum Tier {
    Hot,
    Warm,
    Cold,
}

impl Tier {
    fn name(self) -> &'static str {
        match self {
            Self::Hot => "hot",
            Self::Warm => "warm",
            Self::Cold => "cold",
        }
    }
}

#[derive(clap::ValueEnum, Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
enum Keyframes {
    /// Every second, and when a session starts
    AtStart,
    /// Every second
    Regular,
    /// Every 10 s
    Slow,
    /// Every 10 s, and when they are asked for one through ONVIF
    SlowOnvif,
}

impl Keyframes {
    fn camera(self, id: &str) -> CameraPlan {
        let (user, password) = ("recorder", "secret-7431");
        match self {
            Self::AtStart => CameraPlan::new(id, format!("{CAMERA},start_key=1")),
            Self::Regular => CameraPlan::new(id, CAMERA),
            Self::Slow => CameraPlan::new(id, format!("{CAMERA},gop=250")),
            Self::SlowOnvif => CameraPlan {
                credentials: Some((user.to_owned(), password.to_owned())),
                ..CameraPlan::new(id, format!("{CAMERA},gop=250,onvif=wsse,user={user},password={password}"))
            },
        }
    }
}

/// Runs repeated failovers. Returns whether the targets were met.
pub(crate) fn run(args: &Args) -> anyhow::Result<bool> {
    ensure!([1, 3, 5].contains(&args.voters), "--voters is 1, 3 or 5: an even number decides no better");
    ensure!(
        args.by != Trigger::Leader || args.voters > 1,
        "with one voter nobody is left when the leader is killed"
    );
    let (mut all_met, mut with_route) = (true, None);
    for through in
        [CameraAccess::Route, CameraAccess::Gateway].into_iter().filter(|way| args.through.contains(way))
    {
        let (met, samples) = run_through(args, through, with_route.as_deref())?;
        all_met &= met;
        with_route = Some(samples);
    }
    Ok(all_met)
}

fn run_through(
    args: &Args,
    through: CameraAccess,
    with_route: Option<&[Sample]>,
) -> anyhow::Result<(bool, Vec<Sample>)> {
    let cameras = CAMERAS.map(|id| args.keyframes.camera(id)).into();
    let site = SiteOptions { tier: args.tier.name(), cameras, copies: 0 };
    let rtt = Duration::from_millis(args.rtt_ms.into());
    let mut lab = Lab::new(&LabOptions { voters: args.voters, sites: args.sites(), rtt, through, site })?;
    let result = match args.by {
        Trigger::Flap => flapping::measure(&lab, args).map(|met| (met, Vec::new())),
        _ => trials::measure(&lab, args).map(|(samples, frames)| {
            (summary::conclude(args, through, &samples, &frames, with_route), samples)
        }),
    };
    if !matches!(result, Ok((true, _))) {
        eprintln!("logs and archives are kept in {}", lab.keep().display());
    }
    result
}

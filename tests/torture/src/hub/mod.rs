//! Three hub nodes are one hub: each answers like the others, and none says anything false while another is away.
//!
//! | module | holds |
//! |---|---|
//! | `stage` | the installation, and the truth about where its footage lies |
//! | `rules` | for each read operation of the API: what must agree |
//! | `agreement` | asks them at several nodes, and compares |
//! | `footage`, `streams` | exports, playlists and stills; live pictures and events |
//! | `rights` | a relayed request has the caller's rights, and one audit record |
//! | `fault`, `outage` | takes a node away; what the nodes may say then |

mod agreement;
mod difference;
mod fault;
mod findings;
mod footage;
mod outage;
mod rights;
mod rules;
mod stage;
mod streams;

use holdfast_tests::cluster::{Cluster, Layout};
use serde_json::{Value, json};

use fault::Fault;
use findings::Findings;
use stage::Stage;

/// Each node is killed, paused and cut off.
pub const FAULTS: u8 = 9;

#[derive(Debug)]
pub struct Outcome {
    faults: u8,
    checks: u64,
    falsehoods: Vec<Value>,
}

/// Plays the first `faults` faults. If anything was false, the files of the installation are kept.
pub fn run(faults: u8) -> anyhow::Result<Outcome> {
    let mut cluster = Cluster::new(Layout { hubs: 3, sites: 3, ..Layout::default() })?;
    let findings = Findings::new();
    if let Err(error) = cluster.start().and_then(|()| play(&cluster, faults, &findings)) {
        findings.check::<()>("the run goes on", || Err(error));
    }
    let (checks, falsehoods) = findings.into_results();
    if !falsehoods.is_empty() {
        cluster.keep_files();
        eprintln!("logs and archives are kept in {}", cluster.dir().display());
    }
    Ok(Outcome { faults, checks, falsehoods })
}

fn play(cluster: &Cluster, faults: u8, findings: &Findings) -> anyhow::Result<()> {
    findings.begin("all nodes are up");
    let mut stage = Stage::set(cluster)?;
    rules::check_completeness(&stage, findings)?;
    rights::check(&stage, findings)?;
    for fault in Fault::all(&stage).take(faults.into()) {
        let before = agreement::check_healthy(&mut stage, findings)?;
        findings.begin(&fault.describe(&stage));
        outage::check(&stage, &fault, &before, findings)?;
        findings.begin(&format!("all nodes are up, after {}", fault.describe(&stage)));
        fault.heal(&stage)?;
        stage.return_sites()?;
        stage.await_well()?;
    }
    if faults != 1 {
        agreement::check_healthy(&mut stage, findings)?;
    }
    if faults == FAULTS {
        findings.begin("a site's keeper and its recorder are killed");
        outage::check_standby_without_keeper(&stage, findings)?;
    }
    Ok(())
}

impl Outcome {
    pub fn passed(&self) -> bool {
        self.falsehoods.is_empty()
    }

    pub fn json(&self) -> Value {
        json!({ "faults": self.faults, "checks": self.checks, "false": self.falsehoods, "ok": self.passed() })
    }
}

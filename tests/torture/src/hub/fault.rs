//! Takes a node away, and brings it back.

use testbed::rig::Daemon;

use super::stage::{MOVED, Stage};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FaultKind {
    Killed,
    /// With SIGSTOP: its sockets stay open, and nothing answers.
    Paused,
    /// From all nodes and sites. Its API can still be asked.
    CutOff,
}

pub(super) struct Fault {
    pub(super) kind: FaultKind,
    pub(super) node: usize,
}

impl Fault {
    /// Each kind at each node. The first kills the node with the most sites; every three have all kinds and nodes.
    pub(super) fn all(stage: &Stage) -> impl Iterator<Item = Self> + use<> {
        let nodes = [stage.keepers[MOVED], stage.former, stage.bystander()];
        let kinds = [FaultKind::Killed, FaultKind::Paused, FaultKind::CutOff];
        (0..9).map(move |turn| Self { kind: kinds[turn % 3], node: nodes[(turn + turn / 3) % 3] })
    }

    pub(super) fn describe(&self, stage: &Stage) -> String {
        let kept = stage.sites.iter().zip(&stage.keepers).filter(|(_, keeper)| **keeper == self.node);
        let mut has: Vec<_> = kept.map(|(site, _)| site.name.clone()).collect();
        if self.node == stage.former {
            has.push(format!("the older footage of {}", stage.sites[MOVED].name));
        }
        let how = match self.kind {
            FaultKind::Killed => "killed",
            FaultKind::Paused => "paused",
            FaultKind::CutOff => "cut off",
        };
        format!("{}, which has {}, is {how}", stage.hubs[self.node].name, has.join(" and "))
    }

    pub(super) fn inflict(&self, stage: &Stage) -> anyhow::Result<()> {
        let node = &stage.hubs[self.node];
        match self.kind {
            FaultKind::Killed => node.kill().map(drop),
            FaultKind::Paused => node.freeze(),
            FaultKind::CutOff => {
                stage.daemons().filter(|other| other.name != node.name).try_for_each(|other| node.cut(other))
            }
        }
    }

    pub(super) fn heal(&self, stage: &Stage) -> anyhow::Result<()> {
        let node = &stage.hubs[self.node];
        match self.kind {
            FaultKind::Killed => node.start(),
            FaultKind::Paused => node.thaw(),
            FaultKind::CutOff => stage.daemons().try_for_each(Daemon::heal),
        }
    }
}

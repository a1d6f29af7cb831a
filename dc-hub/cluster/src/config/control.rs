//! `[control]`: which node of the control log this is, and with which others it began.

use std::collections::BTreeMap;
use std::path::PathBuf;

use control_log::{Member, TwoVoterPolicy};
use decide::NodeId;
use decide::control::NodeRole;
use serde::Deserialize;
use service::config::check::{EnumSetting, Validator};
use service::config::values::{Flag, Integer, Text};
use wire::id::check_slug;

use super::defaults;

/// `control.node`
const NODE: u64 = 1;
/// The range of a node's id.
const NODE_RANGE: std::ops::RangeInclusive<u64> = 1..=u64::MAX >> 1;

/// This node's part in the control log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlLogConfig {
    /// Its id. Ids are never reused.
    pub node: NodeId,
    pub role: NodeRole,
    /// Where it keeps its replica of the log.
    pub dir: PathBuf,
    /// The nodes that create the log together, including this one; only this one if none are configured.
    pub members: BTreeMap<NodeId, Member>,
    /// Whether two voters are accepted.
    pub two_voters: TwoVoterPolicy,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [control]", default)]
pub(super) struct ControlSection {
    node: Option<Integer>,
    role: Option<Text>,
    dir: Option<Text>,
    two_voters: Option<Flag>,
    member: Option<Vec<MemberSection>>,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a section, [[control.member]]", default)]
struct MemberSection {
    node: Option<Integer>,
    name: Option<Text>,
    address: Option<Text>,
    role: Option<Text>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum RoleSetting {
    #[default]
    Full,
    Witness,
}

impl EnumSetting for RoleSetting {
    const NAMES: &'static [(&'static str, Self)] = &[("full", Self::Full), ("witness", Self::Witness)];
}

impl From<RoleSetting> for NodeRole {
    fn from(word: RoleSetting) -> Self {
        match word {
            RoleSetting::Full => Self::Full,
            RoleSetting::Witness => Self::Witness,
        }
    }
}

impl ControlSection {
    /// Checks the section for the node with this name.
    pub(super) fn check(self, name: &str, check: &mut Validator) -> Option<ControlLogConfig> {
        let node = NodeId(check.integer("control.node", self.node, NODE, NODE_RANGE));
        let role = check.choice::<RoleSetting>("control.role", self.role).into();
        let dir = check.folder("control.dir", self.dir, defaults::CONTROL_DIR);
        let two_voters =
            if check.flag(self.two_voters, false) { TwoVoterPolicy::Accept } else { TwoVoterPolicy::Refuse };
        let own = Member { role, name: name.to_owned(), address: String::new() };
        let members = match self.member {
            None => BTreeMap::from([(node, own)]),
            Some(members) => others(members, (node, &own), check)?,
        };
        if members.len() == 2 && two_voters == TwoVoterPolicy::Refuse {
            let message = "has two nodes: if either fails, quorum is lost, which is less available than a \
                single node. Add a third one (role = \"witness\" needs little), or set two_voters = true";
            check.problem("control.member", message);
        }
        Some(ControlLogConfig { node, role, dir, members, two_voters })
    }
}

fn others(
    sections: Vec<MemberSection>,
    (me, own): (NodeId, &Member),
    check: &mut Validator,
) -> Option<BTreeMap<NodeId, Member>> {
    let mut members = BTreeMap::new();
    for (place, section) in sections.into_iter().enumerate() {
        let key = |key: &str| format!("control.member[{place}].{key}");
        if section.node.is_none() {
            check.missing(&key("node"), "is missing: add the node's id, for example node = 2");
        }
        let node = NodeId(check.integer(&key("node"), section.node, NODE, NODE_RANGE));
        let name = check.required(&key("name"), section.name, "name = \"hub-2\"");
        let name = name.and_then(|name| {
            check.parsed(&key("name"), &name, |name| check_slug(name).map(|()| name.to_owned()))
        });
        let address =
            check.required(&key("address"), section.address, "address = \"hub-2.example.com:7443\"");
        let address = address.and_then(|address| check.parsed(&key("address"), &address, host_and_port));
        let role = check.choice::<RoleSetting>(&key("role"), section.role).into();
        let (Some(name), Some(address)) = (name, address) else { continue };
        if members.insert(node, Member { role, name, address }).is_some() {
            check.problem(
                &key("node"),
                format!("is {}, which another member also uses: each node needs its own id", node.0),
            );
        }
    }
    match members.get(&me) {
        Some(known) if known.name == own.name && known.role == own.role => Some(members),
        Some(known) => {
            let message = format!(
                "says that node {} is {} ({:?}), and this node is {} ({:?}): correct one of them",
                me.0, known.name, known.role, own.name, own.role
            );
            check.problem("control.member", message);
            None
        }
        None => {
            check.problem(
                "control.member",
                format!("doesn't list this node: add node {}, {}", me.0, own.name),
            );
            None
        }
    }
}

fn host_and_port(text: &str) -> Result<String, &'static str> {
    let text = input::address::host_and_port(text);
    let port =
        text.rsplit_once(':').filter(|(host, _)| !host.is_empty()).map(|(_, port)| port.parse::<u16>());
    match port {
        Some(Ok(_)) => Ok(text),
        _ => Err("is not an address: write HOST:PORT, for example \"hub-2.example.com:7443\""),
    }
}

//! Opens the hub keys that the control log has for this node.

use decide::NodeId;
use decide::control::ControlState;
use store::Keyring;
use wire::transport::Identity;

pub(super) fn open_keyring(_: &ControlState, _: NodeId, _: &Identity) -> Result<Option<Keyring>, String> {
    Ok(None)
}

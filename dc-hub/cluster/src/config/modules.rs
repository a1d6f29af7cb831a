//! The section `[[module]]` of a node: what its standbys run under the names that sites give.

use ::modules::{Module, NodeModuleSection, validate_modules};
use service::config::check::Validator;
use store::Location;

use super::HubConfig;

/// Refuses modules that could read footage, keys or the control log.
pub(super) fn check(
    sections: Vec<NodeModuleSection>,
    config: &HubConfig,
    check: &mut Validator,
) -> Vec<Module> {
    let mut private = vec![config.vault.dir.clone(), config.control.dir.clone(), config.identity.key.clone()];
    private.extend(config.vault.disks.iter().map(|disk| disk.dir.clone()));
    private.extend(config.http.tls.iter().map(|tls| tls.key.clone()));
    if let Some(Location::Directory(dir)) = config.store.as_ref().map(|store| &store.url) {
        private.push(dir.clone());
    }
    validate_modules(sections, &private, check)
}

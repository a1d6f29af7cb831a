//! What a site's file keeps from its modules.

use modules::{ModuleSection, validate_modules};
use service::config::check::Validator;

use super::site::SiteConfig;

pub(super) fn add_modules(config: &mut SiteConfig, sections: Vec<ModuleSection>, check: &mut Validator) {
    let mut private = vec![config.archive.dir.clone(), config.identity.key.clone()];
    private.extend(config.archive.disks.iter().map(|disk| disk.dir.clone()));
    private.extend(config.http.tls.iter().map(|tls| tls.key.clone()));
    config.modules = validate_modules(sections, &private, check);
    config.assign_modules();
    for (at, module) in config.modules.iter().enumerate() {
        let is_unknown = |id: &&String| config.cameras.iter().all(|camera| camera.id != **id);
        for id in module.cameras.iter().flatten().filter(is_unknown) {
            let message = format!(
                "there is no camera `{id}` in this file; that is right if `holdfast camera add` adds it"
            );
            check.warn(&format!("module[{at}].cameras"), message);
        }
    }
}

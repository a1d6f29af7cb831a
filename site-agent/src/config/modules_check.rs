//! What a site's file keeps from its modules.

use std::path::PathBuf;

use modules::{ModuleSection, validate_modules};
use service::config::check::Validator;

use super::schema::SiteFile;
use super::site::SiteConfig;

pub(super) fn password_files(file: &SiteFile, check: &Validator) -> Vec<PathBuf> {
    let hosted = file.host.iter().flatten().flat_map(|host| host.camera.iter().flatten());
    let streams =
        file.camera.iter().flatten().chain(hosted).flat_map(|camera| camera.stream.iter().flatten());
    let names = streams.filter_map(|stream| stream.password_file.as_ref());
    names.map(|name| check.file().with_file_name("").join(&name.0)).collect()
}

pub(super) fn add_modules(
    config: &mut SiteConfig,
    sections: Vec<ModuleSection>,
    mut private: Vec<PathBuf>,
    check: &mut Validator,
) {
    private.extend([config.archive.dir.clone(), config.identity.key.clone()]);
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

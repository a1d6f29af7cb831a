//! What a daemon finds on its machine at every start: the id of the boot, and the environment.

use std::path::PathBuf;

use parking_lot::Mutex;

/// Shows the file `$0` in place of the kernel's id. It runs in a mount namespace of its own, so no other process sees that.
const WITH_BOOT_ID: &str = r#"mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@""#;

#[derive(Default)]
pub(super) struct Machine {
    /// `None` until the first reboot.
    pub(super) boot_id_file: Mutex<Option<PathBuf>>,
    pub(super) environment: Mutex<Vec<String>>,
    pub(super) runtime_dir: Mutex<Option<tempfile::TempDir>>,
}

impl Machine {
    /// What precedes the daemon's command line. `more` are variables for this start only, which win over the machine's.
    pub(super) fn wrappers(&self, more: &[String]) -> Vec<String> {
        let mut line = Vec::new();
        if let Some(file) = &*self.boot_id_file.lock() {
            line.extend(
                ["unshare", "--mount", "--propagation", "slave", "sh", "-c", WITH_BOOT_ID].map(String::from),
            );
            line.push(file.display().to_string());
        }
        let mut variables = [self.environment.lock().as_slice(), more].concat();
        variables.extend(
            self.runtime_dir.lock().iter().map(|dir| format!("RUNTIME_DIRECTORY={}", dir.path().display())),
        );
        if !variables.is_empty() {
            line.push("env".to_owned());
            line.extend(variables);
        }
        line
    }
}

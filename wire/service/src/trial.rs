//! While a daemon is on trial, the version before it may come back, so nothing may be stored that that version can't open.
//!
//! [State files](crate::state_file) obey this by themselves. Whatever else raises a stored format must first wait until the trial is
//! [`over`].

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use parking_lot::Mutex;
use tokio::sync::watch;
use wire::durable;

static IS_RUNNING: LazyLock<watch::Sender<bool>> = LazyLock::new(watch::Sender::default);
/// The files that are written when the trial is over. The trial ends while this is locked.
static HELD_BACK: Mutex<BTreeMap<PathBuf, Vec<u8>>> = Mutex::new(BTreeMap::new());

/// Call it before anything is opened.
pub fn begin() {
    IS_RUNNING.send_replace(true);
}

/// This version stays. Blocks while the files that were held back are written.
pub fn end() {
    let mut held_back = HELD_BACK.lock();
    for (file, text) in std::mem::take(&mut *held_back) {
        if let Err(error) = durable::replace_private(&file, &text) {
            tracing::error!(file = %file.display(), %error, "can't save a state file after the trial");
        }
    }
    IS_RUNNING.send_replace(false);
}

pub fn is_running() -> bool {
    *IS_RUNNING.borrow()
}

/// Returns at once if there is no trial.
pub async fn over() {
    let _ = IS_RUNNING.subscribe().wait_for(|is_running| !is_running).await; // never fails: the sender exists
}

/// Keeps a file's text in memory until the trial is over. Returns false if there is no trial.
pub(crate) fn hold_back(file: &Path, text: &[u8]) -> bool {
    let mut held_back = HELD_BACK.lock();
    if is_running() {
        held_back.insert(file.to_owned(), text.to_owned());
    }
    is_running()
}

pub(crate) fn held_back(file: &Path) -> Option<Vec<u8>> {
    HELD_BACK.lock().get(file).cloned()
}

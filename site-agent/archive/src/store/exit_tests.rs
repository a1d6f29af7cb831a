//! A process may end while one of its threads closes the index.

use std::path::Path;
use std::process::Command;

use parking_lot::Mutex;

use super::index::Index;

const FOLDER: &str = "INDEX_OF_THE_EXITING_PROCESS";
static INDEX: Mutex<Option<Index>> = Mutex::new(None);

/// It comes after the destructors of all globals, as a slow thread does.
#[used]
#[allow(unsafe_code)]
#[unsafe(link_section = ".fini_array")]
static CLOSE_LAST: extern "C" fn() = close;

extern "C" fn close() {
    drop(INDEX.lock().take());
}

#[test]
fn an_index_that_closes_during_the_exit_leaves_the_status_as_it_is() {
    if let Some(folder) = std::env::var_os(FOLDER) {
        *INDEX.lock() = Some(Index::open(Path::new(&folder)).unwrap());
        std::process::exit(7);
    }
    let folder = tempfile::tempdir().unwrap();
    let mut this_test = Command::new(std::env::current_exe().unwrap());
    let ended = this_test.arg("::exit_tests::").env(FOLDER, folder.path()).output().unwrap();
    assert_eq!(ended.status.code(), Some(7), "{ended:?}");
    Index::open(folder.path()).unwrap();
}

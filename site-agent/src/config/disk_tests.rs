//! `[[archive.disk]]`.

use crate::config::load_site_with_env;

/// The keys with problems, or otherwise the keys with warnings about disks.
fn load(folder: &std::path::Path, disks: &[&str]) -> Result<Vec<String>, Vec<String>> {
    let file = folder.join("site.toml");
    let sections: String = disks.iter().map(|disk| format!("[[archive.disk]]\n{disk}\n")).collect();
    let text = format!("[site]\nid = \"shop-1\"\n[archive]\ndir = \"first\"\n{sections}");
    std::fs::write(&file, text).unwrap();
    let keys =
        |problems: Vec<service::config::ConfigProblem>| problems.into_iter().map(|problem| problem.key);
    match load_site_with_env(&file, std::iter::empty()) {
        Ok((config, warnings)) => {
            assert_eq!(config.archive.disks.len(), disks.len());
            Ok(keys(warnings).filter(|key| key.contains("disk")).collect())
        }
        Err(problems) => Err(keys(problems).collect()),
    }
}

#[test]
fn folders_that_overlap_or_are_missing_are_named_by_key() {
    let folder = tempfile::tempdir().unwrap();
    let load = |disks: &[&str]| load(folder.path(), disks);
    let (second, third) = ("archive.disk[0].dir".to_owned(), "archive.disk[1].dir".to_owned());
    assert_eq!(load(&["dir = \"second\""]), Ok(vec![second.clone()]), "a warning: it is not there");
    for dir in ["second", "third"] {
        std::fs::create_dir(folder.path().join(dir)).unwrap();
    }
    assert_eq!(load(&["dir = \"second\""]), Ok(vec![second.clone()]), "a warning: not a separate disk");
    let own = "same_file_system = true\ndir = \"second\"";
    assert_eq!(load(&[own]), Ok(vec![]));
    assert_eq!(load(&[own, "dir = \"./second\""]), Err(vec![third.clone()]), "twice");
    assert_eq!(load(&[own, "dir = \"second/within\""]), Err(vec![third.clone()]), "nested");
    assert_eq!(load(&["dir = \"first/within\""]), Err(vec![second.clone()]), "in the archive's own");
    assert_eq!(load(&["same_file_system = true"]), Err(vec![second.clone()]), "none is named");
    std::fs::write(folder.path().join("file"), b"").unwrap();
    assert_eq!(load(&["dir = \"file\""]).unwrap_err()[0], second, "no folder");
}

//! Only the clock guard makes the time by which something is deleted, and only the guards give the permit for it. The compiler
//! sees to that, except for the ways around it that are listed here.

use std::path::Path;

/// These delete nothing.
const PREVIEWS: [&str; 1] = ["dc-hub/custody/src/retention/preview.rs"];

fn find_uses(root: &Path, dir: &Path, words: &[&str], found: &mut Vec<String>) -> std::io::Result<()> {
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        if name.ends_with("tests") || name == "fixtures" || name == "node_modules" {
            continue;
        }
        if path.is_dir() {
            find_uses(root, &path, words, found)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path)?;
            let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            if words.iter().any(|word| product.contains(word)) {
                found.push(path.strip_prefix(root).unwrap_or(&path).display().to_string());
            }
        }
    }
    Ok(())
}

/// The files of the product that have any of these words outside their tests.
fn users(words: &[&str]) -> std::io::Result<Vec<String>> {
    let (root, mut found) = (checks::root(), Vec::new());
    for folder in ["dc-hub", "ops", "site-agent", "wire"] {
        find_uses(&root, &root.join(folder), words, &mut found)?;
    }
    found.sort();
    Ok(found)
}

#[test]
fn only_previews_assume_a_trusted_time() {
    assert_eq!(users(&["TrustedTime::assumed"]).unwrap(), PREVIEWS);
}

#[test]
fn only_the_control_log_and_its_offers_to_sites_give_a_permit_to_delete() {
    let issuers = [
        "dc-hub/decide/src/control/apply/waits.rs",
        "site-agent/provision/src/messages.rs",
        "wire/src/permit.rs",
    ];
    assert_eq!(users(&["DeletionGuards"]).unwrap(), issuers);
    // The files of a case that the log has let go, and a site's own exports.
    let unguarded = ["dc-hub/custody/src/cases/upkeep.rs", "site-agent/serve/src/video/exports/mod.rs"];
    assert_eq!(users(&["DeletionPermit::unguarded"]).unwrap(), unguarded);
}

#[test]
fn only_probes_and_what_was_written_anew_leave_the_store_without_a_permit() {
    let files = [
        "dc-hub/custody/src/storage/clock.rs",
        "dc-hub/custody/src/storage/key_service/init.rs",
        "dc-hub/store/src/store.rs",
        "dc-hub/store/src/summary/mod.rs",
    ];
    assert_eq!(users(&["bucket.delete(", "bucket().delete("]).unwrap(), files);
}

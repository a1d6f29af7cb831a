//! Only the clock guard makes the time by which something is deleted. The compiler sees to that, except for
//! `TrustedTime::assumed`, which tests of other crates need.

use std::path::Path;

/// These delete nothing.
const PREVIEWS: [&str; 1] = ["dc-hub/src/fleet/retention/preview.rs"];

fn find_uses(root: &Path, dir: &Path, found: &mut Vec<String>) -> std::io::Result<()> {
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        if name.ends_with("tests") || name == "fixtures" || name == "node_modules" {
            continue;
        }
        if path.is_dir() {
            find_uses(root, &path, found)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path)?;
            let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            if product.contains("TrustedTime::assumed") {
                found.push(path.strip_prefix(root).unwrap_or(&path).display().to_string());
            }
        }
    }
    Ok(())
}

#[test]
fn only_previews_assume_a_trusted_time() {
    let (root, mut found) = (Path::new(env!("CARGO_MANIFEST_DIR")).join(".."), Vec::new());
    for folder in ["dc-hub", "ops", "site-agent", "wire"] {
        find_uses(&root, &root.join(folder), &mut found).unwrap();
    }
    assert_eq!(found, PREVIEWS);
}

//! What `ops/release.sh` refuses, and what it makes.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use update::{Keys, Signature, Statement};
use wire::version::VERSION;

use super::{commit_all, git, succeed, write};

const PUBLIC_KEY: &str = "throw-away.pub";

#[test]
fn a_release_needs_a_clean_tree_its_tag_a_changelog_and_a_key() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("checkout");
    write(&folder, "ops/release.sh", include_str!("../../../ops/release.sh"));
    write(&folder, "Cargo.toml", include_str!("../../../Cargo.toml"));
    write(&folder, "CHANGELOG.md", "## Unreleased\n");
    let refuses = |arguments: &[&str], why: &str| {
        let mut script = Command::new("bash");
        let output =
            script.current_dir(dir.path()).arg("checkout/ops/release.sh").args(arguments).output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && said.contains(why), "instead of `{why}`: {said}");
        assert!(!folder.join("target").exists());
    };
    let key = ["--key", "secret key"];
    refuses(&["--key"], "usage:");
    refuses(&["--for-tests", "--key", "secret key"], "usage:");
    refuses(&key, "made from a git checkout");
    git(&folder, "init");
    refuses(&key, "aren't committed:\n?? CHANGELOG.md");
    commit_all(&folder);
    refuses(&key, &format!("needs the tag v{VERSION}; it has none"));
    git(&folder, "tag v0.0.9");
    refuses(&key, "it has v0.0.9");
    git(&folder, &format!("tag v{VERSION}"));
    refuses(&key, "also has the tag v0.0.9");
    git(&folder, "tag --delete v0.0.9");
    refuses(&key, "CHANGELOG.md has no section");
    write(&folder, "CHANGELOG.md", &format!("## {VERSION}\n"));
    refuses(&key, "aren't committed:\n M CHANGELOG.md");
    commit_all(&folder);
    git(&folder, &format!("tag --force v{VERSION}"));
    refuses(&[], "name the secret key");
    refuses(&key, "there is no secret key");
    write(dir.path(), "secret key", "");
    refuses(&key, "ops/release.pub is missing");
}

fn dist() -> PathBuf {
    let dist = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/debug/dist");
    assert!(dist.is_dir(), "no {}: run ops/release.sh --for-tests", dist.display());
    dist
}

fn in_dist(program: &str, arguments: &[&str]) -> String {
    succeed(Command::new(program).current_dir(dist()).args(arguments)).0
}

#[test]
#[ignore = "long: needs ops/release.sh --for-tests"]
fn the_checksums_are_signed_and_cover_every_file() {
    let comment = in_dist("minisign", &["-V", "-Q", "-p", PUBLIC_KEY, "-m", "SHA256SUMS"]);
    assert_eq!(comment, format!("checksums of Holdfast {VERSION}"));
    let checked = in_dist("sha256sum", &["--check", "--strict", "SHA256SUMS"]);
    let checked: BTreeSet<_> = checked.lines().map(|line| line.trim_end_matches(": OK").to_owned()).collect();
    let files =
        std::fs::read_dir(dist()).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    assert_eq!(checked, files.filter(|name| name != "SHA256SUMS" && !name.ends_with(".minisig")).collect());

    let architecture = in_dist("dpkg", &["--print-architecture"]);
    let of_role = |role| {
        [
            format!("holdfast-{role}_{VERSION}-1_{architecture}.deb"),
            format!("holdfast-{role}_{VERSION}_{architecture}.image.tar.gz"),
        ]
    };
    let others = ["compose.yaml".to_owned(), format!("holdfast-{VERSION}-manual.tar.gz")];
    for name in ["hub", "site", "gateway"].into_iter().flat_map(of_role).chain(others) {
        assert!(checked.contains(&name), "{name} is not among {checked:?}");
    }
}

#[test]
#[ignore = "long: needs ops/release.sh --for-tests"]
fn the_manual_is_a_site_with_search_and_diagrams() {
    let folder = format!("holdfast-{VERSION}-manual");
    let listed = in_dist("tar", &["--list", "--file", &format!("{folder}.tar.gz")]);
    for start in ["index.html", "guide/install.html", "diagrams/overview.svg", "searchindex"] {
        let start = format!("{folder}/{start}");
        assert!(listed.lines().any(|path| path.starts_with(&start)), "{start} is not among {listed}");
    }
}

#[test]
#[ignore = "long: needs ops/release.sh --for-tests"]
fn each_package_has_the_signature_that_hub_and_site_demand() {
    let keys: Keys = std::fs::read_to_string(dist().join(PUBLIC_KEY)).unwrap().parse().unwrap();
    let sums = std::fs::read_to_string(dist().join("SHA256SUMS")).unwrap();
    let files = sums.lines().filter_map(|line| line.split_once("  "));
    let packages: Vec<_> = files.filter(|(_, name)| name.ends_with(".deb")).collect();
    assert!(packages.len() >= 3, "{sums}");
    for (hash, name) in packages {
        in_dist("minisign", &["-V", "-H", "-p", PUBLIC_KEY, "-m", name]);
        let signature =
            Signature::parse(&std::fs::read(dist().join(format!("{name}.minisig"))).unwrap()).unwrap();
        let signed = keys.verify(&signature, File::open(dist().join(name)).unwrap()).unwrap();
        let own = in_dist("dpkg-deb", &["--show", "--showformat", Statement::DPKG_FORMAT, name]);
        assert_eq!(signed, own.parse().unwrap());
        assert_eq!(signature.sha256().unwrap(), hash);
    }
}

#[test]
#[ignore = "long: needs ops/release.sh --for-tests"]
fn the_bill_of_materials_has_what_is_in_the_programs_and_nothing_of_the_tests() {
    let file = std::fs::read(dist().join(format!("holdfast-{VERSION}.cdx.json"))).unwrap();
    let bill: Value = serde_json::from_slice(&file).unwrap();
    assert!(bill["bomFormat"] == "CycloneDX" && bill["metadata"]["component"]["version"] == VERSION);
    let components = bill["components"].as_array().unwrap();
    let has = |name: &str| {
        components.iter().any(|one| one["purl"].as_str().unwrap().starts_with(&format!("pkg:{name}@")))
    };
    for name in [
        "cargo/dc-hub",
        "cargo/holdfast-installer",
        "cargo/rustls",
        "cargo/retina",
        "github/facebook/rocksdb",
        "github/facebook/zstd",
        "npm/hls.js",
    ] {
        assert!(has(name), "{name} is missing");
    }
    for name in ["cargo/holdfast-torture", "cargo/proptest", "cargo/windows-sys", "npm/vitest"] {
        assert!(!has(name), "{name} is in no program");
    }
    // A library from npm may state its licence only in a file.
    for component in components.iter().filter(|one| !one["purl"].to_string().contains("pkg:npm/")) {
        assert!(component["licenses"].is_array(), "no licence: {component}");
    }
}

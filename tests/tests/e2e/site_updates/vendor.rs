//! Makes other versions of the site's package, and signs them.
//!
//! They have the programs of this build under another version. That is enough, since dpkg's version is the one that counts.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};

use crate::e2e::packages::package;

const SIGN: &str = r#"
fields=$(dpkg-deb --show --showformat='package=${Package} version=${Version} architecture=${Architecture}' "$1")
minisign -S -s key -m "$1" -t "${fields/$2/$3} sha256=$(sha256sum < "$1" | cut -c1-64)""#;

/// Shell commands for [`Vendor::package`]. Neither the programs nor the installer's units are of any use, and the package resists its
/// removal.
pub(crate) const BROKEN: &str = r"
for file in usr/bin/* usr/lib/holdfast/* DEBIAN/prerm; do printf '#!/bin/sh\nexit 1\n' > $file; done
echo nonsense | tee usr/lib/systemd/system/holdfast-installer.*";

/// Somebody with a key.
pub(crate) struct Vendor {
    dir: PathBuf,
    /// Of the package that was built.
    pub(crate) version: String,
}

impl Vendor {
    pub(crate) fn new(dir: PathBuf) -> anyhow::Result<Self> {
        std::fs::create_dir(&dir)?;
        let mut vendor = Self { dir, version: String::new() };
        let built = package("holdfast-site")?;
        let script = r#"minisign -G -W -s key -p key.pub >&2 && dpkg-deb --field "$1" Version"#;
        vendor.version = vendor.shell(script, &[&built.to_string_lossy()])?.trim().to_owned();
        Ok(vendor)
    }

    pub(crate) fn public_key(&self) -> PathBuf {
        self.dir.join("key.pub")
    }

    /// The higher the number, the later the version.
    pub(crate) fn later(&self, number: u8) -> String {
        format!("{}+{number}", self.version)
    }

    /// The built package under another version, after the shell commands `change` have run among its files. It is signed, and has the
    /// file `/usr/share/doc/holdfast-site/VERSION`.
    pub(crate) fn package(&self, version: &str, change: &str) -> anyhow::Result<PathBuf> {
        let unpack = r#"dpkg-deb --raw-extract "$1" tree && touch "tree/usr/share/doc/holdfast-site/$2""#;
        self.pack(unpack, version, change)
    }

    /// The same without files, which is quick.
    pub(crate) fn empty_package(&self, version: &str, change: &str) -> anyhow::Result<PathBuf> {
        self.pack(r#"mkdir tree && dpkg-deb --control "$1" tree/DEBIAN"#, version, change)
    }

    /// Signs again, with one word of the statement replaced by another.
    pub(crate) fn misstate(&self, package: &Path, [word, by]: [&str; 2]) -> anyhow::Result<()> {
        self.shell(SIGN, &[&package.to_string_lossy(), word, by]).map(drop)
    }

    /// Changes the package after signing, and the hash in its statement with it.
    pub(crate) fn alter(&self, package: &Path) -> anyhow::Result<()> {
        let script =
            r#"echo >> "$1" && sed -i "s/sha256=.*/sha256=$(sha256sum < "$1" | cut -c1-64)/" "$1.minisig""#;
        self.shell(script, &[&package.to_string_lossy()]).map(drop)
    }

    fn pack(&self, unpack: &str, version: &str, change: &str) -> anyhow::Result<PathBuf> {
        let file = self.dir.join(format!("holdfast-site_{version}.deb"));
        let script = format!(
            r#"{unpack}
            sed -i -e '/^$/d' -e "s/^Version: .*/Version: $2/" tree/DEBIAN/control
            (cd tree
            {change}
            )
            dpkg-deb -Zzstd -z1 --build tree "$3" && rm -r tree"#
        );
        self.shell(
            &script,
            &[&package("holdfast-site")?.to_string_lossy(), version, &file.to_string_lossy()],
        )?;
        self.misstate(&file, ["", ""])?;
        Ok(file)
    }

    fn shell(&self, script: &str, arguments: &[&str]) -> anyhow::Result<String> {
        let mut bash = Command::new("bash");
        bash.args(["-euo", "pipefail", "-c", script, "-"]).args(arguments).current_dir(&self.dir);
        let output = bash.output().context("start bash")?;
        ensure!(output.status.success(), "`{script}` failed: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }
}

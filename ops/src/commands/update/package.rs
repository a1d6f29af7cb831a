//! A package on the operator's disk, and the signature beside it.

use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail, ensure};
use api::updates::NewPackage;
use update::{PACKAGE_BYTES_MAX, Refusal, SIGNATURE_BYTES_MAX, SITE_PACKAGE, Signature};

pub(super) struct SignedPackage {
    pub(super) path: PathBuf,
    signature: String,
}

impl SignedPackage {
    /// Checks that the two belong together. Whether the right key has signed, only a site can tell.
    pub(super) fn read(path: &Path) -> anyhow::Result<Self> {
        let (name, beside) = (path.display(), path.with_added_extension("minisig"));
        ensure!(
            path.extension().is_none_or(|end| end != "minisig"),
            "{name} is a signature: name only the packages"
        );
        let package = File::open(path).with_context(|| format!("can't read {name}"))?;
        let file = package.metadata()?;
        ensure!(file.is_file(), "{name} is not a file");
        ensure!(file.len() <= PACKAGE_BYTES_MAX, "{name}: {}", Refusal::TooLarge);
        let mut bytes = Vec::new();
        match File::open(&beside).and_then(|file| file.take(SIGNATURE_BYTES_MAX + 1).read_to_end(&mut bytes))
        {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                bail!(
                    "{name} has no signature: {} is missing. Sites install only signed packages",
                    beside.display()
                )
            }
            read => read.with_context(|| format!("can't read {}", beside.display()))?,
        };
        let refused = |why: Refusal| anyhow!("{}: {why}", beside.display());
        let signature = Signature::parse(&bytes).map_err(refused)?;
        let package_name = &signature.claim().package;
        ensure!(package_name == SITE_PACKAGE, "{name}: {}", Refusal::OtherPackage(package_name.clone()));
        let found = update::sha256(package).with_context(|| format!("can't read {name}"))?;
        ensure!(
            found == signature.sha256().map_err(refused)?,
            "{name} doesn't match its signature: it was altered after signing, or the signature is of another file"
        );
        Ok(Self { path: path.to_owned(), signature: input::file::decode(&bytes)? })
    }

    pub(super) fn request(&self) -> NewPackage {
        NewPackage { signature: self.signature.clone(), hash: None }
    }
}

//! `holdfast store`.

pub(super) mod keys;
mod replace;
pub(super) mod status;
mod verify;

use super::common::CommonArgs;

#[derive(clap::Subcommand, Clone, Debug)]
pub enum StoreCommand {
    /// Begin to use the store that [store] names at every full node, and write the recovery key to a file
    Init(keys::InitArgs),
    /// Encrypt new objects with a new hub key. The recovery key stays the same
    RotateKey(CommonArgs),
    /// Give the hub its keys again, after all its full nodes have lost their private keys
    Unlock(keys::UnlockArgs),
    /// Go on in an empty store after the hub's own is lost for good, and refill it from nodes and sites
    Replace(replace::Args),
    /// Show up to when footage is in the object store, and how long the nodes could do without it
    Status(status::Args),
    /// Look for objects that are missing from the store or damaged, and repair them from nodes and sites
    Verify(verify::Args),
}

pub fn run(command: &StoreCommand) -> anyhow::Result<bool> {
    match command {
        StoreCommand::Init(args) => args.run(),
        StoreCommand::RotateKey(args) => keys::rotate(args),
        StoreCommand::Unlock(args) => args.run(),
        StoreCommand::Replace(args) => replace::run(args),
        StoreCommand::Status(args) => status::run(args),
        StoreCommand::Verify(args) => verify::run(args),
    }
}

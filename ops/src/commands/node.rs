//! `holdfast node list`, `invite`, `add`, `drain`, `remove`, `revoke` and `backup`.

use std::path::PathBuf;

use anyhow::Context;
use api::control::{
    ControlLogBackup, LOSSES_IN_MESSAGE_MAX, NodeRequest, NodeRequestBody, NodeRequestOutcome,
};
use api::joining::NodeTokenRequest;
use wire::durable;

use super::drain::Drain;
use super::invite::InviteArgs;
use super::requests::RequestArgs;
use super::target::TargetArgs;
use super::{issuer, line, print_answer};

#[derive(clap::Subcommand, Clone, Debug)]
pub enum NodeCommand {
    /// List the nodes: whether they are up, their disks, sites and room for standbys
    List(super::node_list::Args),
    /// Print a command to run on a new machine, to add it to the hub as a node
    Invite(Invite),
    /// Show or set the names under which clients reach any node; they go into every node's HTTPS certificate
    Names(super::hub_names::Args),
    /// Let a node sign certificates, so that machines can join and renew while the first node is down
    GrantIssuer(issuer::GrantArgs),
    /// Revoke a node's issuer. Machines that the hub knows stay trusted, whatever else it signs is refused
    RevokeIssuer(issuer::RevokeArgs),
    /// Add a running node that was configured by hand
    Add(Add),
    /// Move a node's sites to other nodes and copy its footage there, so that it can be removed
    Drain(Drain),
    /// Permanently remove a node
    Remove(Remove),
    /// Permanently revoke a node and its issuer, and list the cameras whose passwords it may know
    Revoke(Revoke),
    /// Back up the hub's cluster state (the control log; no footage), for `dc-hub restore` if a majority of
    /// nodes is lost
    Backup(Backup),
}

#[derive(clap::Args, Clone, Debug)]
pub struct Invite {
    /// Name of the new node, such as hub-2
    name: String,
    /// Address at which sites and other nodes connect to the new node
    #[arg(value_name = "HOST[:PORT]")]
    address: String,
    /// Add it as a witness: a node that votes but stores no footage
    #[arg(long)]
    witness: bool,
    #[command(flatten)]
    invite: InviteArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Backup {
    /// File to write; an existing file is replaced
    file: PathBuf,
    #[command(flatten)]
    target: TargetArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Add {
    /// Name and address of the node, such as hub-4=hub-4.example.com:7443
    #[arg(value_name = "NAME=ADDRESS")]
    node: String,
    /// The new node's id, as in its configuration; must be higher than any id used before
    #[arg(long)]
    id: u64,
    /// Add it as a witness: a node that votes but stores no footage
    #[arg(long)]
    witness: bool,
    /// Allow a hub with only two voting nodes, which loses quorum if either fails
    #[arg(long)]
    two_voters: bool,
    #[command(flatten)]
    common: RequestArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Remove {
    /// Name of the node
    name: String,
    /// Confirm that the node and the footage on it are permanently lost; --dry-run says which footage that is
    #[arg(long)]
    lost: bool,
    /// Allow a hub with only two voting nodes, which loses quorum if either fails
    #[arg(long)]
    two_voters: bool,
    #[command(flatten)]
    common: RequestArgs,
}

#[derive(clap::Args, Clone, Debug)]
pub struct Revoke {
    /// Name of the node
    name: String,
    /// Revoke it even if it stores footage or is an active standby
    #[arg(long)]
    lost: bool,
    #[command(flatten)]
    common: RequestArgs,
}

pub fn run(command: &NodeCommand) -> anyhow::Result<bool> {
    match command.clone() {
        NodeCommand::List(list) => super::node_list::run(&list),
        NodeCommand::Invite(Invite { name, address, witness, invite }) => invite
            .run("/node-tokens", &NodeTokenRequest { name, address, witness, options: invite.options() }),
        NodeCommand::Names(args) => super::hub_names::run(args),
        NodeCommand::Add(Add { node, id, witness, two_voters, common }) => {
            let (name, address) = node
                .split_once('=')
                .with_context(|| format!("`{node}` has no address: write NAME=HOST:PORT"))?;
            let request = NodeRequest::Add { node: id, name: name.into(), address: address.into(), witness };
            ask(&common, request, two_voters)
        }
        NodeCommand::Remove(Remove { name, lost, two_voters, common }) => {
            ask(&common, NodeRequest::Remove { name, lost }, two_voters)
        }
        NodeCommand::GrantIssuer(grant) => grant.run(),
        NodeCommand::RevokeIssuer(revoke) => revoke.run(),
        NodeCommand::Drain(drain) => drain.run(),
        NodeCommand::Backup(backup) => backup.save().map(|()| true),
        NodeCommand::Revoke(Revoke { name, lost, common }) => {
            ask(&common, NodeRequest::Revoke { name, lost }, false)
        }
    }
}

fn ask(common: &RequestArgs, request: NodeRequest, two_voters: bool) -> anyhow::Result<bool> {
    let body = NodeRequestBody { request, by: common.user(), two_voters, dry_run: common.dry_run };
    let done = common.post_to::<NodeRequestOutcome>("/nodes", &body)?;
    let unsaid = done.lost.iter().skip(LOSSES_IN_MESSAGE_MAX).map(|lost| line(&lost.message));
    print_answer(common.json, true, &done, &(line(&done.message) + &unsaid.collect::<String>()))
}

impl Backup {
    /// Replaces the file atomically, since backups usually overwrite the previous one.
    fn save(&self) -> anyhow::Result<()> {
        let export = self.target.open()?.fetch::<ControlLogBackup>("/control/export")?.value;
        let text = serde_json::to_vec_pretty(&export)?;
        durable::replace_private(&self.file, &text)
            .with_context(|| format!("write {}", self.file.display()))?;
        let (file, sites) = (self.file.display(), export.state.sites.len());
        let index = export.state.at.as_ref().map_or("null".to_owned(), |at| at.index.to_string());
        super::print(&format!("{file}: saved the state of {sites} sites at Raft index {index}\n"))
    }
}

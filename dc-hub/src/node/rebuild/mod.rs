//! `dc-hub rebuild`: makes a hub of one node from an object store and its recovery key. `docs/guide/rebuild.md`.
//!
//! Without `--as-of` it only reads the store. The control log is written last, so an attempt that failed can be repeated. The index of the
//! footage is loaded by the running node, like that of any new node.
//!
//! | module | content |
//! |---|---|
//! | `source` | the keys and backups in the store |
//! | `past` | the store as it was at an earlier time |
//! | `config_text`, `draft` | the node's configuration |
//! | `credentials` | its certificates |

mod config_text;
mod credentials;
mod draft;
mod past;
mod source;

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use arguments::hub::RebuildArgs;
use cluster::config::HubConfig;
use control_log::{ControlLog, restore_and_apply};
use custody::storage::backups::audit_copies;
use custody::storage::backups::content::NodeFiles;
use custody::storage::keys;
use decide::NodeId;
use decide::control::review::ReviewCause;
use decide::control::store_keys::StoreKeyCommand;
use decide::control::{ControlCommand, ControlState, NodeRole};
use enroll::address::NodeAddress;
use enroll::install::Installer;
use enroll::messages::MachineKind;
use enroll::recovery_key::RecoveryKey;
use futures::future::LocalBoxFuture;
use people::audit_log;
use serde::Serialize;
use service::config::loader;
use store::{Bucket, Location};
use toml_edit::{ArrayOfTables, DocumentMut, Item, Table, value};
use wire::UnixMicros;
use wire::durable;
use wire::transport::Identity;

use crate::node::restore::newer::{Completed, Newer};
use crate::node::restore::{NEWER_IS_IGNORED, check_name};
use crate::node::startup;
use credentials::Credentials;
use draft::{Draft, Outline};
use past::{Past, RolledBack};
use source::Source;

#[derive(Debug, Serialize)]
pub struct Rebuilt {
    pub ok: bool,
    /// The object that it was made from, and when that was written.
    pub backup: String,
    pub backup_us: UnixMicros,
    pub name: String,
    pub node: u64,
    pub sites: usize,
    /// Only with `--as-of`.
    #[serde(flatten)]
    pub rolled_back: Option<RolledBack>,
    pub warnings: Vec<String>,
    /// What was added from a newer backup, and what was not.
    pub notes: Vec<String>,
    pub message: String,
}

/// Boxed, so that it isn't compiled with `main.rs`.
pub fn rebuild(arguments: &RebuildArgs) -> LocalBoxFuture<'_, Result<Rebuilt>> {
    Box::pin(rebuild_from_store(arguments))
}

async fn rebuild_from_store(arguments: &RebuildArgs) -> Result<Rebuilt> {
    let recovery = RecoveryKey::read(&arguments.recovery_key_file)?;
    let file = std::path::absolute(&arguments.config.config)?;
    let mut settings = own_configuration(&file, arguments.store.as_deref())?;
    let (installer, draft) = (Installer::new(&file, MachineKind::Node)?, Draft::beside(&file));
    let own = draft.outline(&settings.to_string())?;
    let bucket = Bucket::open(&own.store)?;
    let past = match &arguments.as_of {
        Some(time) => Some(Past::open(&bucket, time, own.store.lock).await?),
        None => None,
    };
    let read = source::read(
        past.as_ref().map_or(&bucket, |past| &past.view),
        &recovery,
        arguments.backup.as_deref(),
    );
    let mut source = match &past {
        Some(past) => read.await.with_context(|| past.context())?,
        None => read.await?,
    };
    let completed = complete(&source, arguments).await?;
    let state = completed.log.state.clone();
    source.order_keys_as_in(&state)?;

    let earlier =
        source.nodes.iter().find(|node| Some(&node.name) == own.name.as_ref()).unwrap_or(&source.nodes[0]);
    let name = own.name.clone().unwrap_or_else(|| earlier.name.clone());
    take_over_settings(&mut settings, earlier, own.store.lock.is_some(), &mut source.warnings);
    let outline = draft.outline(&settings.to_string())?;
    check_empty(&outline)?;
    check_name(&state, &name)?;

    let of_member =
        || own.members.iter().find(|(member, _)| *member == name).map(|(_, address)| address.clone());
    let in_log = || {
        source.log.members.values().find(|member| member.name == name).map(|member| member.address.clone())
    };
    let address = arguments.address.as_ref().map(ToString::to_string).or_else(of_member).or_else(in_log);
    let address = address.filter(|address| !address.is_empty());
    let node = unused_id(&state).max(own.node.unwrap_or_default());
    make_only_member(&mut settings, &name, node.try_into()?, address.as_deref());
    if !outline.states_wait {
        // The hub's wait, and at least that of a new hub.
        let seconds = state.shorten_after().as_secs().max(api::defaults::NEW_SHORTEN_AFTER_S);
        config_text::set(&mut settings, ("vault", "shorten_after_s"), value(i64::try_from(seconds)?));
    }
    let text = settings.to_string();

    let host = address.as_ref().and_then(|address| Some(address.parse::<NodeAddress>().ok()?.host));
    let credentials =
        Credentials { name: &name, host, outline: &outline, state: &state, earlier, nodes: &source.nodes };
    for (path, bytes) in credentials.missing()? {
        let write = || {
            path.parent().map_or(Ok(()), fs::create_dir_all)?;
            durable::replace_private(&path, &bytes)?;
            installer.hand_over_all(&path)
        };
        write().with_context(|| format!("write {}", path.display()))?;
    }
    let config = draft.load(&text)?;
    let identity = startup::node_identity(&config).map_err(anyhow::Error::msg)?;
    identity.check(wire::clock::wall())?;

    let (vault, control) = (&config.vault.dir, &config.control.dir);
    [vault, control].into_iter().try_for_each(|dir| installer.create_data_folder(dir))?;
    let lost = audit_copies::download(&source.bucket, &source.keyring, &vault.join(audit_log::DIR)).await?;
    source.warnings.extend(lost);
    // Only now, so that a mistake in the configuration changes nothing in the store.
    let mut rolled_back = None;
    if let Some(past) = past {
        source.generation = past.highest_generation(source.generation).await?;
        rolled_back = Some(past.roll_back(&source.keyring).await?);
        source.warnings.extend(past.notes);
    }
    replace_configuration(&file, &text)?;
    restore(&config, &source, &completed, &identity, &recovery)?;
    [vault, control].into_iter().try_for_each(|dir| installer.hand_over_all(dir))?;
    let daemon = installer.finish(&text)?;

    let Source { name: backup, warnings, .. } = source;
    let (node, sites) = (config.control.node.0, state.sites().len());
    let written = jiff::Timestamp::from_second(backup.time.0 / 1_000_000)?;
    let at = address.map(|address| format!(" at {address}")).unwrap_or_default();
    let undone = rolled_back.as_ref().map(RolledBack::describe).unwrap_or_default();
    let notes = completed.describe();
    let message = format!(
        "{undone}Rebuilt the hub as {name} (node {node}){at}, with {sites} sites, from its backup of {written}:\n{notes}{daemon}\n\
         Sites reconnect once the hub's address in their configuration leads to this machine.\n\
         Run `holdfast review`, since what was closed last may be open again.\n\
         Nothing is deleted until you have checked `holdfast hold list` and run `holdfast resume-deletion`."
    );
    Ok(Rebuilt {
        ok: true,
        backup: backup.to_string(),
        backup_us: backup.time,
        name,
        node,
        sites,
        rolled_back,
        warnings,
        notes: completed.notes,
        message,
    })
}

/// With `--as-of` the source has nothing later, which is right: a thief may have written that.
async fn complete(source: &Source, arguments: &RebuildArgs) -> Result<Completed> {
    let mut newer = Newer::default();
    if arguments.as_of.is_some() {
        newer.doubt("nothing is added from after the time of --as-of, since it may be forged");
    }
    match arguments.ignore_newer {
        true => newer.doubt(NEWER_IS_IGNORED),
        false => newer.look_in_store(&source.bucket, &source.keyring, &source.log.state).await?,
    }
    Ok(newer.add_to(&source.log, ReviewCause::Rebuilt))
}

/// The operator's file, which may be missing, with the store of the command line.
fn own_configuration(file: &Path, store: Option<&str>) -> Result<DocumentMut> {
    let text = match input::file::read_text(file, input::file::CONFIGURATION) {
        Err(error) if error.is_missing() => String::new(),
        other => other.map_err(|error| anyhow::anyhow!("{} {error}", file.display()))?,
    };
    let mut settings = parse(&text).with_context(|| file.display().to_string())?;
    let Some(store) = store else { return Ok(settings) };
    let location = Location::read(store).map_err(|error| anyhow::anyhow!("--store {error}"))?;
    ensure!(
        settings.contains_key("store") || matches!(location, Location::Directory(_)),
        "a bucket needs credentials: instead of --store, write a [store] section into {}",
        file.display()
    );
    config_text::set(&mut settings, ("store", "url"), value(input::pasted::trim(store)));
    Ok(settings)
}

fn parse(text: &str) -> Result<DocumentMut> {
    // The parser's own words quote the line, which may have a password.
    text.parse().map_err(|error: toml_edit::TomlError| anyhow::Error::msg(loader::syntax(&error.to_string())))
}

/// Adds what the operator's file lacks from that of the `earlier` node, and warns of what is left out.
fn take_over_settings(
    settings: &mut DocumentMut,
    earlier: &NodeFiles,
    locks: bool,
    warnings: &mut Vec<String>,
) {
    let text = earlier.file(NodeFiles::CONFIGURATION).and_then(|bytes| input::file::decode(&bytes).ok());
    let stored = match parse(&text.unwrap_or_default()) {
        Ok(stored) => stored,
        Err(error) => {
            return warnings.push(format!("nothing is taken from the old hub's configuration: {error}"));
        }
    };
    if !locks && stored.get("store").is_some_and(|store| store.get("lock_days").is_some()) {
        warnings
            .push("the old hub has locked its objects: add store.lock_days to the configuration".to_owned());
    }
    let dropped = config_text::complete(settings, stored);
    if !dropped.is_empty() {
        let keys = dropped.join(", ");
        warnings.push(format!(
            "this version doesn't know these keys of the old hub, and leaves them out: {keys}"
        ));
    }
}

fn check_empty(outline: &Outline) -> Result<()> {
    const ADVICE: &str = "a hub is rebuilt on an empty machine. Move it away, or name another folder";
    let (control, vault) = (outline.control_dir.display(), outline.vault_dir.display());
    ensure!(
        !ControlLog::exists(&outline.control_dir),
        "control.dir {control} already has a control log: {ADVICE}"
    );
    // What an earlier attempt leaves, also one by release 0.6.0.
    let is_harmless = |path: &Path| {
        [audit_log::DIR, "behaves-like", "lost+found"].iter().any(|name| path.ends_with(name))
            || path == outline.control_dir
    };
    let mut entries = fs::read_dir(&outline.vault_dir).into_iter().flatten().flatten();
    match entries.find(|entry| !is_harmless(&entry.path())) {
        Some(entry) => {
            bail!("vault.dir {vault} is not empty (it has {}): {ADVICE}", entry.file_name().display())
        }
        None => Ok(()),
    }
}

fn unused_id(state: &ControlState) -> u64 {
    state.nodes().keys().chain(state.joins().nodes.keys()).map(|node| node.0).max().unwrap_or_default() + 1
}

/// Makes it the configuration of a full node that is the only member.
fn make_only_member(settings: &mut DocumentMut, name: &str, node: i64, address: Option<&str>) {
    config_text::set(settings, ("hub", "name"), value(name));
    config_text::set(settings, ("control", "node"), value(node));
    if let Some(control) = settings["control"].as_table_like_mut() {
        control.remove("member");
    }
    if let Some(address) = address {
        let member =
            Table::from_iter([("node", value(node)), ("name", value(name)), ("address", value(address))]);
        config_text::set(
            settings,
            ("control", "member"),
            Item::ArrayOfTables(ArrayOfTables::from_iter([member])),
        );
    }
}

/// The operator's file stays beside it, as it was before the first attempt.
fn replace_configuration(file: &Path, text: &str) -> Result<()> {
    let (before, permissions) =
        (file.with_added_extension("before-rebuild"), file.metadata().map(|it| it.permissions()));
    let replace = || {
        if file.exists() && !before.exists() {
            fs::copy(file, &before)?;
        }
        durable::replace_private(file, text.as_bytes())?;
        permissions.map_or(Ok(()), |permissions| fs::set_permissions(file, permissions))
    };
    replace().with_context(|| format!("write {}", file.display()))
}

/// As `dc-hub restore` does, and the new node gets the keys and all sites. Since the old nodes count as removed, it makes a
/// new hub key at its start.
fn restore(
    config: &HubConfig,
    source: &Source,
    completed: &Completed,
    identity: &Identity,
    recovery: &RecoveryKey,
) -> Result<()> {
    let (control, all) = (&config.control, source.keyring.keys());
    ensure!(control.role == NodeRole::Full, "a witness can't rebuild the hub: remove control.role");
    let me: NodeId = control.node;
    let own = control.members.get(&me).context("control.member names this node")?.clone();
    let sealed =
        keys::seal_for(source.keyring.installation(), all, &identity.opening_key().sealing_key().to_text())?;
    let recover = StoreKeyCommand::Recover { node: me, keys: all.iter().map(|key| key.id).collect(), sealed };
    // A site without a keeper gets one when it connects.
    let moves = completed.log.state.sites().iter().filter_map(|(site, known)| {
        Some(ControlCommand::MoveVault { site: site.clone(), from: known.vault?, to: me })
    });
    let for_sites = recovery.hub_secret();
    let is_in_use = config.recovery_fingerprint == Some(for_sites.fingerprint())
        || completed.log.state.encryption().keys.contains_key(&for_sites.fingerprint().to_string());
    let hold = is_in_use.then(|| fleet::encryption::hold_key(&for_sites, me, identity)).transpose()?;
    let further: Vec<_> =
        moves.chain([ControlCommand::StoreKeys(recover), completed.review.clone()]).chain(hold).collect();
    let chance = (wire::clock::wall(), wire::clock::seed());
    restore_and_apply(
        (control.dir.clone(), None),
        &completed.log,
        (me, own),
        source.generation,
        chance,
        &further,
    )
    .context("restore the control log")?;
    super::restore::note_last_known_time(config, Some(source.name.time))
}

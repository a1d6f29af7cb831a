//! The status of a hub and its sites.

use api::status::{
    GatewayState, HoldCounts, HubStatus, Interruption, KeptLonger, Retention, StoreState, Transport,
    VaultStatus,
};

use super::super::table::{Table, Tone, cell, number};
use super::super::{human, lines, node_list, protection, store, versions};
use super::View;

pub(super) fn describe(hub: &HubStatus, view: &View<'_>) -> String {
    let mut head = Table::new("");
    let software = wire::version::with_commit(&hub.software, hub.commit.as_deref());
    head.row([cell("hub"), cell(format!("{} at {}, {software}", hub.name, view.at))]);
    head.row([cell("voting"), cell(&hub.quorum)]);
    if let Some(progress) = super::rollout::progress(&hub.rollout) {
        head.row([cell("sites"), cell(progress)]);
    }
    if !hub.versions.is_empty() {
        head.row([cell("runs"), cell(versions::summary(&hub.versions))]);
    }
    if !hub.nodes_over_tcp.is_empty() {
        let nodes =
            format!("{} connected{}", hub.nodes_over_tcp.join(", "), Transport::remark(Some(Transport::Tcp)));
        head.row([cell("nodes"), cell(nodes)]);
    }
    if let (Some(vault), Some(holds)) = (&hub.vault, &hub.holds) {
        vault_rows(vault, holds, &mut head);
    }
    if let Some(summary) = hub.store.as_ref().filter(|store| store.state != StoreState::NoStore) {
        head.row([cell("store"), store::status::line(summary, &view.clock)]);
    }
    if let Some(single) = hub.single_copy {
        let [at_sites, at_hub] = [single.at_site_bytes, single.at_hub_bytes].map(human::bytes);
        let untold = hub.sites.values().filter(|site| site.single_copy.is_none()).count();
        let untold = if untold > 0 {
            format!("; not known of {}", human::count(untold, "site"))
        } else {
            String::new()
        };
        head.row([
            cell("copies"),
            cell(format!("{at_sites} only at sites, {at_hub} only at the hub{untold}")),
        ]);
    }
    let differing = hub.differing_retention.iter().flat_map(|retention| retention.sentences());
    for sentence in differing.chain(KeptLonger::sentences(&hub.kept_longer)) {
        head.row([cell("retention"), cell(sentence)]);
    }
    let mut text = head.render(view.colours) + "\n";
    if hub.nodes.len() > 1 {
        text += &node_list::states(&hub.nodes, &view.clock).render(view.colours);
        text += "\n";
    }
    if let Some(omitted) = &hub.omitted {
        let (sites, cameras) = (human::count(omitted.sites, "site"), human::count(omitted.cameras, "camera"));
        text += &format!("No problems at {sites} with {cameras}; --all lists them.\n");
    } else if hub.sites.is_empty() {
        return text + "No site has connected yet.\n";
    }
    if !hub.sites.is_empty() {
        text += &sites(hub, view).render(view.colours);
    }
    if hub.recording.values().any(|site| !site.cameras.is_empty()) {
        text += "\n";
        text +=
            &super::cameras(hub.recording.iter(), &hub.names, &hub.pairs, &view.clock).render(view.colours);
    }
    text += &lines::describe(&hub.lines, view.colours);
    if !hub.gateways.is_empty() {
        text += "\n";
        text += &gateways(hub, view).render(view.colours);
    }
    for (name, add) in &hub.unprotected {
        text += &format!(
            "\nTo let this node be the standby for {name}, allow its cameras' network: run `holdfast site allow {name} \
             RANGE`, set camera_networks in the fleet file, or add this to the node's configuration:\n\n{add}\n"
        );
        text += &format!("\nIf there is no route to them, {}.\n", protection::gateway_advice(name));
    }
    text
}

fn sites(hub: &HubStatus, view: &View<'_>) -> Table {
    let headings =
        ["SITE", "NAME", "CONNECTION", ">FOR", ">LAST HEARD", ">BACKLOG", ">DELAY", "VERSION", "DETAIL"];
    let mut table = Table::with_heading(&headings);
    for (name, site) in &hub.sites {
        let link = match (site.connected, site.interruption) {
            (true, _) => "connected",
            (false, Some(Interruption::NotKnown)) => "not known",
            (false, _) => "OFFLINE",
        };
        // What a site has said before it went away isn't true any more.
        let is_heard = site.connected && site.last_beat_us.0 > 0;
        let present =
            |text: Option<String>| number(text.filter(|_| is_heard).unwrap_or_else(|| "–".to_owned()));
        let detail = if site.detail.is_empty() {
            let keeper = site.keeper.as_ref().filter(|_| hub.nodes.len() > 1);
            let to = keeper.map(|keeper| format!(" to {keeper}")).unwrap_or_default();
            let line = super::line_remark(site.path.as_deref());
            format!("from {}{to}{line}{}", site.address, Transport::remark(site.transport))
        } else {
            site.detail.clone()
        };
        table.row([
            cell(name),
            cell(hub.names.get(name).and_then(|names| names.site.as_deref()).unwrap_or_default()),
            cell(link).tone(Tone::of(site.connected)),
            number(view.age(site.since_us)),
            number(view.age(site.last_beat_us)),
            present(site.outlook.backlog_bytes.map(human::bytes)),
            present(Some(format!("{} ms", site.live_lag_ms_p50))),
            versions::marked(site.version.as_deref(), site.outdated),
            cell(detail),
        ]);
    }
    table.without_empty("NAME")
}

fn gateways(hub: &HubStatus, view: &View<'_>) -> Table {
    let mut table = Table::with_heading(&["GATEWAY", ">PROTECTS", "STATE"]);
    for (site, gateways) in &hub.gateways {
        let prefix = format!("{site}/");
        let cameras =
            hub.standby_cameras.range(prefix.clone()..).take_while(|(id, _)| id.starts_with(&prefix));
        let cameras: Vec<_> = cameras.map(|(_, camera)| camera).collect();
        for gateway in gateways {
            let through = cameras.iter().filter(|camera| camera.gateway.as_ref() == Some(&gateway.name));
            let protected = through.filter(|camera| camera.protected == Some(true)).count();
            table.row([
                cell(format!("{prefix}{}", gateway.name)),
                // Only the standby's node knows, which may be down.
                number(if cameras.is_empty() { "–".to_owned() } else { human::count(protected, "camera") }),
                cell(protection::describe_gateway(gateway, &view.clock))
                    .tone(Tone::of(gateway.state == GatewayState::Connected)),
            ]);
        }
    }
    table
}

fn vault_rows(vault: &VaultStatus, holds: &HoldCounts, head: &mut Table) {
    let archive = &vault.archive;
    head.row([cell("vault"), cell(format!("{} of footage on this node", human::bytes(archive.bytes)))]);
    if let Some(storage) = &archive.storage {
        head.row([cell("disks"), cell(super::storage(storage, "until they are full"))]);
    }
    if let Some(held) = held(holds, &archive.retention) {
        head.row([cell("held"), cell(held).tone(Tone::of(holds.not_confirmed_by.is_empty()))]);
    }
    head.add_stopped_row(archive.stopped.as_deref());
}

fn held(holds: &HoldCounts, here: &Retention) -> Option<String> {
    if holds.in_force + holds.releasing == 0 {
        return None;
    }
    let mut text = human::count(holds.in_force, "hold");
    if let Some(bytes) = here.kept_bytes {
        text += &format!(", {} here", human::bytes(bytes));
    }
    for (count, what) in [(holds.pending, "PENDING"), (holds.releasing, "releasing")] {
        if count > 0 {
            text += &format!(", {count} {what}");
        }
    }
    if !holds.not_confirmed_by.is_empty() {
        text += &format!(": not confirmed by {}", holds.not_confirmed_by.join(", "));
    }
    Some(text)
}

//! The status of a site, from its own agent.

use api::status::{AgentStatus, LinkMetrics, RecordedStream, Transport};

use super::super::human;
use super::super::table::{Table, Tone, cell, number};
use super::View;

pub(super) fn describe(site: &AgentStatus, view: &View<'_>) -> String {
    let mut head = Table::new("");
    let name = if site.name == site.site { String::new() } else { format!(" ({})", site.name) };
    let software = wire::version::with_commit(&site.software, site.commit.as_deref());
    head.row([cell("site"), cell(format!("{}{name} at {}, {software}", site.site, view.at))]);
    head.row([cell("archive"), cell(format!("{} of footage", human::bytes(site.archive.bytes)))]);
    if let Some(storage) = &site.archive.storage {
        head.row([cell("disks"), cell(super::storage(storage, "without the hub until footage is lost"))]);
    }
    let retention = &site.archive.retention;
    if retention.holds > 0 {
        let bytes = retention.kept_bytes.map_or("not measured yet".to_owned(), human::bytes);
        head.row([cell("held"), cell(format!("{}, {bytes}", human::count(retention.holds, "hold")))]);
    }
    if let Some(fingerprint) = site.encryption.as_ref().and_then(|encryption| encryption.fingerprint.as_ref())
    {
        head.row([cell("encrypts"), cell(format!("for the recovery key {fingerprint:.16}…"))]);
        if let Some(bytes) =
            site.encryption.as_ref().and_then(|one| one.plain_bytes).filter(|bytes| *bytes > 0)
        {
            head.row([cell(""), cell(format!("about {} from before that is plain", human::bytes(bytes)))]);
        }
    }
    head.add_stopped_row(site.archive.stopped.as_deref());
    match &site.hub {
        None => head.row([cell("hub"), cell("none configured")]),
        Some(hub) => link(site, hub, view, &mut head),
    }
    if let Some(report) = &site.settings {
        head.row([cell("settings"), cell(format!("revision {} from the hub", report.revision))]);
        for exception in &report.exceptions {
            head.row([cell(""), cell(&exception.message)]);
        }
    }
    let is_partner = site.pairs.iter().any(|pair| pair.partner == site.site);
    if let Some(key) = site.partner_key.as_ref().filter(|_| is_partner) {
        head.row([cell("partner key"), cell(key)]);
    }
    let mut text = head.render(view.colours) + "\n";
    if site.streams.is_empty() {
        return text
            + if is_partner { "It has no camera of its own.\n" } else { "No camera is configured.\n" };
    }
    text += &super::cameras(site.recording.iter(), &Default::default(), &site.pairs, &view.clock)
        .render(view.colours);
    text.push('\n');
    text += &streams(site, view).render(view.colours);
    text
}

fn link(site: &AgentStatus, hub: &str, view: &View<'_>, head: &mut Table) {
    let link = &site.uplink;
    let since = if link.since_us.0 > 0 { format!(" for {}", view.age(link.since_us)) } else { String::new() };
    let state = match link.connected {
        true => {
            let line = super::line_remark(Some(&link.path));
            format!("connected{since} to {hub} ({}){line}{}", link.hub, Transport::remark(link.transport))
        }
        false => format!("NOT connected{since} to {hub}: {}", link.detail),
    };
    head.row([cell("hub"), cell(state).tone(Tone::of(link.connected))]);
    let sent = format!(
        "{} live and {} of backlog; {} not confirmed by the hub yet",
        human::bytes(link.live_bytes),
        human::bytes(link.backlog_bytes),
        human::count(link.unacked, "piece")
    );
    head.row([cell("sent"), cell(sent)]);
    if let Some(unstored) = link.unstored {
        let text = format!("{} are on a hub node and wait for the hub's store", human::bytes(unstored.bytes));
        head.row([cell("unstored"), cell(text).tone(Tone::of(link.store_overdue_since_us.is_none()))]);
    }
    if let Some(line) = &site.line {
        head.row([cell("line"), cell(&line.description)]);
    }
    if let Some(line) = &link.line {
        head.row([cell("link"), cell(line_text(line))]);
    }
    for line in &link.lines {
        if let Some(budget) = line.budget {
            let text = format!("{}: {}", line.name, budget.description());
            head.row([cell("budget"), cell(text).tone(Tone::of(!budget.is_low()))]);
        }
    }
    let lag = format!("usually {} ms, rarely over {} ms", link.live_lag_ms.p50, link.live_lag_ms.p99);
    head.row([cell("delay"), cell(lag)]);
}

fn streams(site: &AgentStatus, view: &View<'_>) -> Table {
    let mut table = Table::with_heading(&[
        "STREAM",
        "STATE",
        ">LAST FRAME",
        ">FRAMES",
        ">BYTES",
        "CODECS",
        "VIDEO",
        "DETAIL",
    ]);
    for (name, stream) in &site.streams {
        let age =
            stream.last_durable_us.map_or_else(|| "never".to_owned(), |at| format!("{} ago", view.age(at)));
        table.row([
            cell(name),
            cell(&stream.state)
                .tone(Tone::of(["recording", api::status::NOT_SCHEDULED].contains(&stream.state.as_str()))),
            number(age),
            number(stream.frames),
            number(human::bytes(stream.bytes)),
            cell(&stream.codecs),
            cell(stream.findings.video.as_ref().map(ToString::to_string).unwrap_or_default()),
            cell(notes(stream, site.replicate.get(name))),
        ]);
    }
    table
}

fn line_text(line: &LinkMetrics) -> String {
    let mbit = |bps: u64| format!("{:.1} Mbit/s", bps as f64 / 1e6);
    let mut text = format!(
        "{}, round trip {} ms with {} ms of queueing, {:.1} % packet loss",
        mbit(line.rate_bps),
        line.rtt_us / 1000,
        line.queue_us / 1000,
        line.loss_ppm as f64 / 1e4
    );
    for (class, most) in [("live", line.live_bps_max), ("backlog", line.backlog_bps_max)] {
        if let Some(most) = most {
            text += &format!(", {class} limited to {}", mbit(most));
        }
    }
    text
}

/// The text of the DETAIL column.
fn notes(stream: &RecordedStream, replicate: Option<&String>) -> String {
    let counts = [
        (stream.connects.saturating_sub(1), "reconnect"),
        (stream.holes, "frame loss event"),
        (stream.retimed_frames, "wrong timestamp"),
        (stream.write_errors, "write error"),
    ];
    let counts = counts.iter().filter(|(number, _)| *number > 0);
    let counts = counts.map(|(number, noun)| human::count(*number, noun));
    let detail = Some(stream.detail.clone()).filter(|detail| !detail.is_empty());
    let policy = replicate.map(|word| format!("replicate = \"{word}\""));
    policy.into_iter().chain(detail).chain(counts).collect::<Vec<_>>().join(", ")
}

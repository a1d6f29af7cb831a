//! A site's backlog in words.

use api::status::{
    Backlog, FootagePeriod, LossReason, RestoreProgress, UnsentFootage, UnstoredFootage, human,
};
use wire::time::rfc3339;

use crate::client::clean;
use crate::commands::table::{Table, cell, number};

/// Everything that a plan says.
pub(super) fn whole(plan: &Backlog, colours: bool) -> String {
    describe(plan, colours) + &staying(plan) + &unstored(plan) + &back(plan)
}

fn describe(plan: &Backlog, colours: bool) -> String {
    let site = clean(&plan.site);
    let UnsentFootage { segments, bytes, .. } = plan.to_hub;
    if segments == 0 && !plan.waits_for.is_empty() {
        return format!("{site}: waiting for {}\n", clean(&plan.waits_for));
    }
    if segments == 0 {
        let link = match (plan.connected, plan.stays_at_site.segments) {
            (true, 0) => "in sync",
            (true, _) => "nothing is waiting to be sent",
            (false, _) => "nothing to send, but not connected",
        };
        return format!("{site}: {link}\n");
    }
    let mut text = format!(
        "{site}: {segments} segments ({}) to send to the hub, {}\n",
        human::bytes(bytes),
        duration(plan)
    );
    let mut table = Table::with_heading(&["STREAM", "FROM", "TO", ">SEGMENTS", ">BYTES"]);
    for FootagePeriod { stream, from, to, segments, bytes } in &plan.to_hub.pieces {
        table.row([
            cell(stream.as_str()),
            cell(rfc3339(*from)),
            cell(rfc3339(*to)),
            number(segments),
            number(bytes),
        ]);
    }
    text += &table.render(colours);
    for lost in &plan.lost {
        let why = if lost.why == LossReason::Age { "too old" } else { "disk full, or at its size limit" };
        text += &format!(
            "will be deleted before it is sent: {} from {} to {} ({}), beginning {}: {why}\n",
            lost.period.stream,
            rfc3339(lost.period.from),
            rfc3339(lost.period.to),
            human::bytes(lost.period.bytes),
            rfc3339(lost.at),
        );
    }
    text
}

/// Names the footage that the site sends only on request or never, and says how to get it.
pub(super) fn staying(plan: &Backlog) -> String {
    let Some(footage) = plan.stays_at_site.description() else { return String::new() };
    let mut text = format!("only at the site, and lost with its machine: {footage}\n");
    if plan.stays_at_site.pieces.iter().any(|piece| !plan.never_sent.contains(&piece.stream)) {
        text += &format!("`holdfast reconcile {} --all` at the hub fetches it\n", clean(&plan.site));
    }
    for stream in &plan.never_sent {
        text +=
            &format!("{stream} has replicate = \"never\": export it at the site, or change that setting\n");
    }
    text
}

fn unstored(plan: &Backlog) -> String {
    let Some(UnstoredFootage { segments, bytes }) = plan.to_store else { return String::new() };
    format!("{segments} segments ({}) are on a hub node, and not in the store yet\n", human::bytes(bytes))
}

/// What the hub sends back to the site, if anything.
pub(super) fn back(plan: &Backlog) -> String {
    let Some(RestoreProgress { segments: segments @ 1.., bytes, waits_for, .. }) = &plan.to_site else {
        return String::new();
    };
    let waits =
        if waits_for.is_empty() { String::new() } else { format!("; waiting for {}", clean(waits_for)) };
    format!("{segments} segments (about {}) to send back to the site{waits}\n", human::bytes(*bytes))
}

fn duration(plan: &Backlog) -> String {
    match (plan.duration_s, plan.rate_bps) {
        (_, Some(_)) if !plan.connected => "but the site is not connected".to_owned(),
        (None, Some(_)) if plan.lost_bytes >= plan.to_hub.bytes.max(1) => {
            "all of which will be deleted before it is sent".to_owned()
        }
        (Some(seconds), Some(rate)) => {
            let time = format!("in {seconds:.0} s at {}", human::rate(rate));
            match plan.lost_bytes {
                0 => time,
                lost => {
                    format!("of which {} will be deleted first, and the rest sent {time}", human::bytes(lost))
                }
            }
        }
        (_, Some(_)) if !plan.waits_for.is_empty() => format!("waiting for {}", clean(&plan.waits_for)),
        (_, Some(_)) => "which will never finish: live video uses all the bandwidth".to_owned(),
        _ => "bandwidth unknown".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::is_equal;
    use super::*;

    #[test]
    fn a_plan_reads_as_sentences_and_a_table() {
        let piece = json!({"stream": "till-1/main", "from": 1_750_000_000_000_000_i64,
            "to": 1_750_000_600_000_000_i64, "segments": 60, "bytes": 300_000_000});
        let mut lost = piece.clone();
        (lost["at"], lost["why"]) = (json!(1_750_001_000_000_000_i64), json!("room"));
        let plan = json!({"site": "shop-1", "connected": true, "equal": false,
            "to_hub": {"segments": 60, "bytes": 300_000_000, "pieces": [piece], "pieces_more": 0},
            "rate_bps": 8_000_000, "duration_s": 200.0, "lost": [lost], "lost_bytes": 100_000_000, "lag_s": 600.0});
        let text = describe(&serde_json::from_value(plan).unwrap(), false);
        assert!(text.starts_with("shop-1: 60 segments (300.0 MB) to send to the hub, "), "{text}");
        assert!(
            text.contains("100.0 MB will be deleted first, and the rest sent in 200 s at 8 Mbit/s")
                && text.contains("till-1/main"),
            "{text}"
        );
        assert!(
            text.contains("will be deleted before it is sent: till-1/main from 2025-06-15T15:06:40.000000Z"),
            "{text}"
        );
        let equal = Backlog { site: "shop-1".into(), connected: true, ..Backlog::default() };
        assert_eq!(describe(&equal, false), "shop-1: in sync\n");
        let waiting = Backlog { waits_for: "footage on hub-2".into(), ..equal };
        assert_eq!(describe(&waiting, false), "shop-1: waiting for footage on hub-2\n");
    }

    #[test]
    fn restores_are_shown_and_awaited() {
        let plan = |segments: u64, waits: &str| {
            let back = RestoreProgress {
                segments,
                bytes: segments * 1_000_000,
                waits_for: waits.into(),
                ..Default::default()
            };
            Backlog { equal: true, to_site: Some(back), ..Backlog::default() }
        };
        assert_eq!(back(&plan(0, "")), "");
        assert_eq!(back(&plan(3, "")), "3 segments (about 3.0 MB) to send back to the site\n");
        assert!(back(&plan(3, "room on the disk")).ends_with("; waiting for room on the disk\n"));
        assert!(is_equal(&plan(0, "")) && is_equal(&plan(3, "room on the disk")) && !is_equal(&plan(3, "")));
        assert!(
            is_equal(&Backlog { equal: true, to_site: None, ..Backlog::default() }),
            "a site may have said nothing"
        );
    }

    #[test]
    fn no_duration_is_estimated_for_an_unknown_or_zero_rate() {
        assert!(duration(&Backlog::default()).contains("unknown"));
        let at =
            |connected, rate| duration(&Backlog { connected, rate_bps: Some(rate), ..Backlog::default() });
        assert!(at(true, 0).contains("never finish"));
        assert_eq!([at(false, 0), at(false, 8_000_000)], ["but the site is not connected"; 2]);
    }

    #[test]
    fn footage_that_stays_at_the_site_is_named_and_not_called_in_sync() {
        let piece =
            json!({"stream": "safe/main", "from": 0, "to": 60_000_000, "segments": 6, "bytes": 28_000_000});
        let pieces: Vec<FootagePeriod> = vec![serde_json::from_value(piece).unwrap()];
        let plan = Backlog {
            site: "shop-1".into(),
            connected: true,
            stays_at_site: pieces.into(),
            ..Backlog::default()
        };
        let text = whole(&plan, false);
        assert!(
            text.contains("28.0 MB of safe/main between 1970-01-01T00:00:00Z and 1970-01-01T00:01:00Z"),
            "{text}"
        );
        assert!(text.contains("reconcile shop-1 --all") && !text.contains("in sync"), "{text}");
        let text = whole(&Backlog { never_sent: ["safe/main".parse().unwrap()].into(), ..plan }, false);
        assert!(text.contains("export it at the site") && !text.contains("--all"), "{text}");
    }

    #[test]
    fn a_backlog_that_is_lost_whole_gets_no_time_for_sending() {
        let to_hub = UnsentFootage { segments: 6, bytes: 28_000_000, ..UnsentFootage::default() };
        let plan = Backlog {
            connected: true,
            to_hub,
            rate_bps: Some(0),
            lost_bytes: 28_000_000,
            ..Backlog::default()
        };
        assert_eq!(duration(&plan), "all of which will be deleted before it is sent");
    }
}

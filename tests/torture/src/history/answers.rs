//! Asks a node, and judges what it says. While faults last, not knowing is an answer.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use media::export::read_export_fragments;
use media::proof::verify_export;
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::Value;
use testbed::case_zip::without_verifier;
use testbed::oracle;
use wire::UnixMicros;
use wire::time::rfc3339;

use super::model::{Period, Rule, SECOND};
use super::plan::{Fault, Machine, SITES};
use super::play::{Player, now};
use super::stage::{CAMERA, FRAMES_PER_S, Lines};
use crate::ask::{self, Reply, UNAVAILABLE, list};

/// A fault is a problem at every node after this long.
const NOTICED_WITHIN: Duration = Duration::from_secs(30);
/// What one node has said of expiry or of an event, all know after this long, unless they say that they don't.
pub(super) const SPREAD_WITHIN: i64 = 10 * SECOND;
/// They tell of the past for some minutes, or until an operator has changed passwords.
pub(super) const LASTING_PROBLEMS: [&str; 2] = ["frames_lost", "new_passwords"];
/// An export that is shorter by this at both ends has the same frames, and none of a neighbour.
pub(super) const MARGIN: i64 = SECOND / 100;

/// What a node's answer amounts to.
pub(super) enum Answer {
    Right,
    /// It says that it doesn't know, or says nothing.
    Unknown(String),
    Wrong(Rule, String),
}

pub(super) fn period_of(span: &Value) -> Period {
    Period { from: span["from_us"].as_i64().unwrap_or(0), to: span["to_us"].as_i64().unwrap_or(0) }
}

fn origin_of(span: &Value) -> &str {
    span["origin"].as_str().unwrap_or_default()
}

/// Neither a problem of the past, nor one of a hold, nor a busy node tells that a fault lasts.
fn tells_of_a_fault(problems: &Value) -> bool {
    let mut kinds = list(&problems["problems"]).iter().filter_map(|problem| problem["kind"].as_str());
    kinds.any(|kind| {
        !LASTING_PROBLEMS.contains(&kind) && kind != "node_overloaded" && !kind.starts_with("hold_")
    })
}

/// Its body if it is a success. Any refusal other than "unavailable" breaks `rule`.
pub(super) fn succeeded(reply: anyhow::Result<Reply>, rule: Rule) -> Result<Reply, Answer> {
    match reply {
        Ok(reply) if reply.status == 200 => Ok(reply),
        Ok(reply) if reply.status != UNAVAILABLE => Err(Answer::Wrong(rule, reply.to_string())),
        Ok(reply) => Err(Answer::Unknown(reply.to_string())),
        Err(error) => Err(Answer::Unknown(format!("{error:#}"))),
    }
}

impl<N: Lines> Player<N> {
    pub(super) fn note_acked(&mut self) {
        for site in (0..SITES).filter(|site| self.stage.answers(Machine::Site(*site))) {
            let range = Period { from: self.began, to: now() + 1 };
            let path = format!("{}/coverage?{}", self.stage.camera_path(site), range.query());
            let coverage = self.stage.sites[site].get(&path).unwrap_or_default();
            let tails = list(&coverage["spans"]).iter().filter(|span| span["state"] == "tail");
            self.sites[site].own_origins.extend(tails.map(|span| origin_of(span).to_owned()));
            let is_acked = |span: &&Value| {
                span["state"] == "recorded" && !span["seq"].is_null() && span["acked"] == true
            };
            for span in list(&coverage["spans"]).iter().filter(is_acked) {
                let segment = period_of(span);
                if segment.to - segment.from > 10 * MARGIN {
                    self.sites[site].note_acked(segment, origin_of(span));
                }
            }
        }
    }

    pub(super) fn ask_a_node(&mut self) {
        self.note_acked();
        let Some(&node) = self.stage.answering_nodes().choose(&mut self.chance) else { return };
        let site = self.chance.random_range(0..SITES);
        if self.sites[site].is_to_come {
            return;
        }
        self.note_refilled(node);
        self.close_period(node, site);
        let mut answers = vec![self.status(node), self.coverage(node, site)];
        if self.has_levels {
            answers.extend([self.retention_in_force(node, site), self.alarms(node)]);
        }
        answers.push(match self.chance.random_range(0..8) {
            6 => self.closed_period(node, site),
            7 => self.recent_export(node, site),
            4 => self.holds(node),
            5 => self.own_copy(node, site),
            0 => self.events(node, site),
            1 if !self.cases.is_empty() => {
                let case = self.chance.random_range(0..self.cases.len());
                self.case(node, case)
            }
            _ => match self.sites[site].kept(now()).choose(&mut self.chance) {
                Some(segment) => self.export(node, site, *segment),
                None => return self.judge(answers),
            },
        });
        self.judge(answers);
    }

    pub(super) fn judge(&mut self, answers: Vec<Answer>) {
        for answer in answers {
            match answer {
                Answer::Right => self.count("right"),
                Answer::Unknown(_) => self.count("unknown"),
                Answer::Wrong(rule, what) => self.violate(rule, what),
            }
        }
    }

    /// Whether the node says that it has no problem.
    pub(super) fn is_well(&self, node: usize) -> bool {
        ask::json(&self.stage.hubs[node], "/problems").is_ok_and(|problems| problems["total"] == 0)
    }

    fn status(&self, node: usize) -> Answer {
        let faults = self.stage.faults.iter().filter(|(fault, _)| match fault {
            Fault::OneWayCut(..) => false,       // it may have no effect at all
            Fault::ChangingLine { .. } => false, // on average it carries the camera
            Fault::ThinLine { site, .. } => self.must_know_thin_line(self.stage.cameras_of(*site)),
            _ if matches!(fault.subject(), Some(Machine::Site(site)) if self.sites[site].is_gone) => false,
            Fault::FullDisk(machine) => !super::disks::has_room(self.stage.daemon(*machine)),
            _ => true,
        });
        let lasting = faults
            .map(|(fault, since)| (Some(*fault), *since))
            .chain(self.hidden_since.map(|since| (None, since)));
        let overdue = lasting.min_by_key(|(_, since)| *since);
        let overdue = overdue.filter(|(_, since)| since.elapsed() > NOTICED_WITHIN);
        let problems = match ask::json(&self.stage.hubs[node], "/problems") {
            Ok(problems) => problems,
            Err(error) => return Answer::Unknown(format!("{error:#}")),
        };
        match overdue.filter(|_| !tells_of_a_fault(&problems)) {
            Some((fault, _)) => Answer::Wrong(
                Rule::FalselyWell,
                format!("{} has no problem despite {fault:?}: {problems}", self.stage.hubs[node].name),
            ),
            None => Answer::Right,
        }
    }

    /// Only a recorder that has been sending for a while can tell, and a line that was accepted is no problem.
    fn must_know_thin_line(&self, site: usize) -> bool {
        let since = (wire::clock::wall() - NOTICED_WITHIN).0;
        self.past.is_calm_since(since)
            && !self.sites[site].is_gone
            && !self.past.accepted_lines.contains(&site)
    }

    /// The hub may have lost all that it knew of a stolen recorder, and will never be told again.
    fn is_rightly_unknown(&self, site: usize, reply: &anyhow::Result<Reply>) -> bool {
        let may_be_forgotten = self.sites[site].is_gone && self.sites[site].kept(now()).is_empty();
        may_be_forgotten && self.disk_lost.is_some() && reply.as_ref().is_ok_and(|reply| reply.status == 404)
    }

    pub(super) fn coverage(&mut self, node: usize, site: usize) -> Answer {
        let range = Period { from: self.began, to: now() + 1 };
        let path = format!("{}/coverage?{}", self.stage.camera_path(site), range.query());
        let reply = ask::get(&self.stage.hubs[node], &path);
        if self.is_rightly_unknown(site, &reply) {
            return Answer::Right;
        }
        let reply = match succeeded(reply, Rule::FalseGap) {
            Ok(reply) => reply,
            Err(answer) => return answer,
        };
        self.note_faults();
        let (coverage, model) = (reply.json().unwrap_or_default(), &mut self.sites[site]);
        let (kept, mut answer) = (model.kept(now()), Answer::Right);
        for span in list(&coverage["spans"]) {
            let (period, said) = (period_of(span), || format!("{}: {span}", reply.request));
            let has_kept = kept.iter().any(|segment| period.contains(segment.middle()));
            let was_expired = model.had_expired(period, origin_of(span), range.to - SPREAD_WITHIN);
            match span["state"].as_str().unwrap_or_default() {
                "gap" if has_kept && span["cause"] == "expired" => {
                    return Answer::Wrong(Rule::FootageLost, said());
                }
                "gap" if has_kept => return Answer::Wrong(Rule::FalseGap, said()),
                "gap" if span["cause"] == "expired" => model.note_expired(period, now()),
                "recorded" if was_expired && self.stage.faults.is_empty() => {
                    // A node learns of expiry from the store, which may have been away until a moment ago.
                    if self.stage.mended_at <= range.to - SPREAD_WITHIN {
                        return Answer::Wrong(Rule::ExpiredIsBack, said());
                    }
                    answer = Answer::Unknown(said());
                }
                "recorded" | "tail" | "gap" => {}
                "elsewhere" => answer = Answer::Unknown(said()),
                _ if has_kept => answer = Answer::Unknown(said()),
                _ => {}
            }
        }
        answer
    }

    /// `period` is one or more acknowledged segments without a gap.
    pub(super) fn export(&mut self, node: usize, site: usize, period: Period) -> Answer {
        let inner = Period { from: period.from + MARGIN, to: period.to - MARGIN };
        let path = format!("{}/export.mp4?{}", self.stage.camera_path(site), inner.query());
        let answer = match succeeded(ask::get(&self.stage.hubs[node], &path), Rule::FootageLost) {
            Ok(Reply { body, request, .. }) => match self.lacks(site, inner, body.into()) {
                Ok(None) => Answer::Right,
                Ok(Some(why)) => Answer::Unknown(format!("{request}: {why}")),
                Err(error) => Answer::Wrong(Rule::FootageLost, format!("{request}: {error:#}")),
            },
            Err(answer) => answer,
        };
        self.note_faults();
        self.count("exports");
        if self.sites[site].must_keep(Period { to: period.from + MARGIN, ..period }, now()) {
            answer
        } else {
            Answer::Right
        }
    }

    /// Exports the last seconds with the command, which must fail unless it has all that was recorded of them.
    fn recent_export(&mut self, node: usize, site: usize) -> Answer {
        // The command line takes milliseconds.
        let to = (now() - self.chance.random_range(0..4 * SECOND)) / 1000 * 1000;
        let period = Period { from: to - 4 * SECOND, to };
        let [from, to] = [period.from, period.to].map(|time| rfc3339(UnixMicros(time)));
        let file = self.stage.dir().join("recent.mp4");
        let _ = std::fs::remove_file(&file); // there may be none
        let name = &self.stage.sites[site].name;
        let command = format!("export {name}/{CAMERA} --from {from} --to {to} -o {}", file.display());
        if self.stage.hubs[node].holdfast(&command).is_err() {
            return Answer::Unknown(command);
        }
        self.count("whole_exports");
        match std::fs::read(&file)
            .map_err(Into::into)
            .and_then(|file| self.check_whole(site, period, file.into()))
        {
            Ok(()) => Answer::Right,
            Err(error) => Answer::Wrong(Rule::PartialSuccess, format!("{command}: {error:#}")),
        }
    }

    /// Fails unless every moment of the period is in the file, or in a gap that has no footage which the hub must keep.
    fn check_whole(&self, site: usize, period: Period, file: Bytes) -> anyhow::Result<()> {
        let report = verify_export(&file[..]);
        ensure!(report.ok, "it doesn't verify: {:?}", report.problems);
        let kept = self.sites[site].kept(now());
        // Footage of a wrong clock answers for its true time. The moment before its first frame has a gap only under that time.
        let error = report.clock.iter().find_map(|wrong| Some(wrong.from_us - wrong.true_from_us?));
        let stored = Period { from: report.from_us, to: report.to_us };
        let mut covered = match error.filter(|_| !stored.contains(period.middle())) {
            Some(error) => {
                Period { from: stored.from - error - SECOND / FRAMES_PER_S, to: stored.to - error }
            }
            None => stored,
        };
        let gaps = Vec::from_iter(report.gaps.iter().map(|gap| serde_json::json!(gap)));
        for gap in &gaps {
            let time = period_of(gap);
            let is_between_frames = time.to - time.from < 2 * SECOND / FRAMES_PER_S;
            ensure!(gap["state"] == "gap" || is_between_frames, "it leaves out {gap}");
            ensure!(
                !kept.iter().any(|segment| time.contains(segment.middle())),
                "footage is in its gap {gap}"
            );
            covered = Period { from: covered.from.min(time.from), to: covered.to.max(time.to) };
        }
        ensure!(covered.from <= period.from && period.to <= covered.to, "it covers only {covered:?}");
        let is_explained = !gaps.is_empty() || !report.frames_lost.is_empty() || report.heads.len() > 1;
        ensure!(is_explained || !self.skips_frames(site, &file)?, "frames are missing without a word");
        Ok(())
    }

    /// What the file says that it lacks for now. Fails if it lacks more, or has something else than the camera sent.
    fn lacks(&self, site: usize, period: Period, file: Bytes) -> anyhow::Result<Option<String>> {
        let report = verify_export(&file[..]);
        ensure!(report.ok, "it doesn't verify: {:?}", report.problems);
        if let Some(gap) = report.gaps.iter().map(|gap| serde_json::json!(gap)).next() {
            ensure!(gap["state"] != "gap", "it has the gap {gap}");
            return Ok(Some(gap.to_string()));
        }
        ensure!(
            report.from_us <= period.from && period.to <= report.to_us,
            "it has {} to {}",
            report.from_us,
            report.to_us
        );
        ensure!(
            !self.skips_frames(site, &file)? || !report.frames_lost.is_empty() || report.heads.len() > 1,
            "frames are missing without a word"
        );
        Ok(None)
    }

    /// Returns whether the file lacks a frame between two that it has. Fails if it has one that the camera hasn't sent.
    fn skips_frames(&self, site: usize, file: &Bytes) -> anyhow::Result<bool> {
        let log = self.stage.sites[self.stage.cameras_of(site)].camera_logs.join(format!("{CAMERA}.log"));
        let sent: HashMap<_, _> =
            oracle::video_hashes(&oracle::read_log(&log)?)?.into_iter().zip(0_usize..).collect();
        let mut numbers = Vec::new();
        for fragment in read_export_fragments(file)? {
            let fragment = fragment?;
            for sample in &fragment.video {
                numbers.push(
                    *sent
                        .get(&oracle::frame_hash(fragment.codec, &sample.data))
                        .context("no camera has sent one of its frames")?,
                );
            }
        }
        Ok(numbers.windows(2).any(|pair| pair[1] > pair[0] + 1))
    }

    pub(super) fn events(&mut self, node: usize, site: usize) -> Answer {
        let range = Period { from: self.began, to: now() + 1 };
        let fields = if node.is_multiple_of(2) { "&where=total%3E50" } else { "" };
        let path =
            format!("/events?site={}&kind=sale{fields}&{}", self.stage.sites[site].name, range.query());
        let reply = ask::get(&self.stage.hubs[node], &path);
        if self.sites[site].events.is_empty() && self.is_rightly_unknown(site, &reply) {
            return Answer::Right;
        }
        let reply = match succeeded(reply, Rule::EventLost) {
            Ok(reply) => reply,
            Err(answer) => return answer,
        };
        self.note_faults();
        let (page, model) = (reply.json().unwrap_or_default(), &self.sites[site]);
        let is_due = |at: i64| at < range.to - SPREAD_WITHIN && model.must_keep_event(at, now());
        let is_found = |text: &str| list(&page["events"]).iter().any(|event| event["text"] == text);
        match model.events.iter().find(|(text, at)| is_due(**at) && !is_found(text)) {
            None => Answer::Right,
            Some((text, _)) if list(&page["elsewhere"]).is_empty() => {
                Answer::Wrong(Rule::EventLost, format!("{} lacks {text}", reply.request))
            }
            Some(_) => Answer::Unknown(format!("{}: {}", reply.request, page["elsewhere"])),
        }
    }

    pub(super) fn case(&self, node: usize, case: usize) -> Answer {
        let (case, node) = (&self.cases[case], &self.stage.hubs[node]);
        // By such a time its link has ended, and the hub can't know better. The case itself must be there.
        let is_in_doubt = self.clocks_jumped.is_some_and(|at| now() - at < SPREAD_WITHIN);
        let opened = match case.link.as_ref().filter(|_| !is_in_doubt) {
            Some(link) => ask::open_as("", node, &format!("{link}/files/all.zip")),
            None => ask::open(node, &format!("/exports/{}/files/all.zip", case.id)),
        };
        let is_same = |zip: &[u8]| match self.stage.mixes_releases {
            true => without_verifier(zip) == without_verifier(&case.zip),
            false => zip == case.zip,
        };
        match succeeded(opened.and_then(ask::Opened::read), Rule::CaseLost) {
            Ok(reply) if is_same(&reply.body) => Answer::Right,
            Ok(reply) => Answer::Wrong(Rule::CaseLost, format!("{} gives other bytes", reply.request)),
            Err(answer) => answer,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn overload_and_lost_frames_dont_hide_a_fault_that_no_problem_names() {
        let tells = |kinds: &[&str]| {
            let problems = Vec::from_iter(kinds.iter().map(|kind| json!({ "kind": kind })));
            tells_of_a_fault(&json!({ "problems": problems }))
        };
        assert!(!tells(&[]));
        assert!(!tells(&["node_overloaded", "frames_lost", "new_passwords"]));
        assert!(tells(&["node_overloaded", "node_down"]));
    }
}

//! What people have been told about problems, what still has to reach them, and what they don't want to hear.
//!
//! Troubles, messages, silences and progress are JSON text that only the crate `alert` reads, so a new kind of problem needs no new format.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::alarms::{AlarmCommand, Alarms};
pub use super::alert_refusal::{ANNOUNCED_MAX, AlertRefusal, RULES_MAX, SILENCES_MAX};
use super::log_position::LogPosition;
use super::refusal::CommandRefusal;

/// Messages of one rule that wait. Beyond that, the oldest is given up.
pub const OUTBOX_MAX: usize = 64;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertRecord {
    /// By name.
    pub rules: BTreeMap<String, Arc<RuleRecord>>,
    /// By the log index of the entry that made them.
    pub silences: Arc<BTreeMap<u64, String>>,
    /// When the last morning report that was sent had been due.
    pub last_report: Option<UnixMicros>,
    /// Like [`RuleRecord::progress`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report_progress: Option<String>,
    #[serde(default, skip_serializing_if = "Alarms::is_empty")]
    pub alarms: Arc<Alarms>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleRecord {
    /// The log index of the last change of `announced`.
    pub revision: u64,
    /// By the trouble's key.
    pub announced: Arc<BTreeMap<String, String>>,
    /// Oldest first.
    pub outbox: Vec<Arc<Outgoing>>,
    /// From a failed attempt until a message gets through.
    pub failure: Option<DeliveryFailure>,
    /// Messages that were given up, of which the recipients haven't been told.
    pub given_up: u64,
    /// What attempts have left open: who still lacks which message, what was set aside, and how long the other side wants to be left alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outgoing {
    pub id: String,
    pub at: UnixMicros,
    pub message: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryFailure {
    pub since: UnixMicros,
    pub why: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlertCommand {
    /// Adds rules that aren't known yet.
    AddRules(BTreeSet<String>),
    /// Forgets all about rules that no node has any more.
    RemoveRules(BTreeSet<String>),
    Announce(Announcement),
    /// The message is done with, also if it was set aside.
    Delivered {
        rule: String,
        id: String,
    },
    Failed {
        rule: String,
        why: String,
    },
    /// Drops the messages that were announced before this time.
    GiveUp {
        rule: String,
        before: UnixMicros,
    },
    /// The recipients know that this many messages were given up.
    ToldOfLoss {
        rule: String,
        count: u64,
    },
    Silence(String),
    Unsilence(BTreeSet<u64>),
    ReportSent {
        due: UnixMicros,
    },
    Progress {
        /// `None`: of the morning report.
        rule: Option<String>,
        progress: String,
    },
    Alarms(AlarmCommand),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Announcement {
    pub rule: String,
    /// The revision that it follows from. Of two nodes that announce the same, one is refused.
    pub revision: u64,
    /// `None` for a trouble that is over.
    pub troubles: BTreeMap<String, Option<String>>,
    pub message: Outgoing,
}

impl AlertRecord {
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty()
            && self.silences.is_empty()
            && self.last_report.is_none()
            && self.report_progress.is_none()
            && self.alarms.is_empty()
    }

    pub(super) fn apply(&mut self, at: LogPosition, command: &AlertCommand) -> Result<(), CommandRefusal> {
        let require = |is_change: bool| if is_change { Ok(()) } else { Err(CommandRefusal::NoChange) };
        match command {
            AlertCommand::AddRules(names) => {
                let new: Vec<_> = names.iter().filter(|name| !self.rules.contains_key(*name)).collect();
                require(!new.is_empty())?;
                if self.rules.len() + new.len() > RULES_MAX {
                    return Err(AlertRefusal::TooManyRules.into());
                }
                let empty = Arc::new(RuleRecord { revision: at.index, ..RuleRecord::default() });
                self.rules.extend(new.into_iter().map(|name| (name.clone(), empty.clone())));
            }
            AlertCommand::RemoveRules(names) => {
                require(names.iter().any(|name| self.rules.contains_key(name)))?;
                self.rules.retain(|name, _| !names.contains(name));
            }
            AlertCommand::Announce(announcement) => {
                self.rule(&announcement.rule)?.announce(at, announcement)?
            }
            AlertCommand::Delivered { rule, id } => {
                let rule = self.rule(rule)?;
                require(rule.outbox.iter().any(|waiting| waiting.id == *id))?;
                rule.outbox.retain(|waiting| waiting.id != *id);
                rule.failure = None;
            }
            AlertCommand::Failed { rule, why } => {
                let rule = self.rule(rule)?;
                // With nothing left to deliver, no delivery would end the failure.
                require(!rule.outbox.is_empty() || rule.given_up > 0)?;
                let since = rule.failure.as_ref().map_or(at.time, |failure| failure.since);
                rule.failure = Some(DeliveryFailure { since, why: why.clone() });
            }
            AlertCommand::GiveUp { rule, before } => {
                let rule = self.rule(rule)?;
                let old = rule.outbox.iter().filter(|waiting| waiting.at < *before).count();
                require(old > 0)?;
                rule.outbox.retain(|waiting| waiting.at >= *before);
                rule.given_up += old as u64;
            }
            AlertCommand::ToldOfLoss { rule, count } => {
                let rule = self.rule(rule)?;
                require(rule.given_up > 0)?;
                (rule.given_up, rule.failure) = (rule.given_up.saturating_sub(*count), None);
            }
            AlertCommand::Silence(_) if self.silences.len() >= SILENCES_MAX => {
                return Err(AlertRefusal::TooManySilences.into());
            }
            AlertCommand::Silence(silence) => {
                // A log that was restored counts its entries anew.
                let id = self.silences.keys().next_back().map_or(at.index, |last| at.index.max(last + 1));
                Arc::make_mut(&mut self.silences).insert(id, silence.clone());
            }
            AlertCommand::Unsilence(ids) => {
                require(ids.iter().any(|id| self.silences.contains_key(id)))?;
                Arc::make_mut(&mut self.silences).retain(|id, _| !ids.contains(id));
            }
            AlertCommand::ReportSent { due } => {
                require(self.last_report < Some(*due))?;
                self.last_report = Some(*due);
            }
            AlertCommand::Progress { rule: Some(rule), progress } => {
                self.rule(rule)?.progress = Some(progress.clone())
            }
            AlertCommand::Progress { rule: None, progress } => self.report_progress = Some(progress.clone()),
            AlertCommand::Alarms(command) => {
                Arc::make_mut(&mut self.alarms).apply((at.index, at.time), command)?
            }
        }
        Ok(())
    }

    fn rule(&mut self, name: &str) -> Result<&mut RuleRecord, AlertRefusal> {
        self.rules.get_mut(name).map(Arc::make_mut).ok_or(AlertRefusal::Outdated)
    }
}

impl RuleRecord {
    fn announce(&mut self, at: LogPosition, announcement: &Announcement) -> Result<(), AlertRefusal> {
        if announcement.revision != self.revision {
            return Err(AlertRefusal::Outdated);
        }
        let mut announced = BTreeMap::clone(&self.announced);
        for (key, trouble) in &announcement.troubles {
            match trouble {
                Some(trouble) => announced.insert(key.clone(), trouble.clone()),
                None => announced.remove(key),
            };
        }
        if announced.len() > ANNOUNCED_MAX {
            return Err(AlertRefusal::TooManyTroubles);
        }
        (self.revision, self.announced) = (at.index, Arc::new(announced));
        if self.outbox.len() >= OUTBOX_MAX {
            self.outbox.remove(0);
            self.given_up += 1;
        }
        self.outbox.push(Arc::new(announcement.message.clone()));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::epoch::Term;

    fn at(index: u64) -> LogPosition {
        LogPosition { index, term: Term(1), time: UnixMicros(index as i64) }
    }

    fn with_rule() -> AlertRecord {
        let mut record = AlertRecord::default();
        record.apply(at(1), &AlertCommand::AddRules(["ops".to_owned()].into())).unwrap();
        record
    }

    fn announce(revision: u64) -> AlertCommand {
        let message = Outgoing { id: revision.to_string(), at: at(revision).time, message: String::new() };
        let troubles = [("site/shop-1".to_owned(), Some(String::new()))].into();
        AlertCommand::Announce(Announcement { rule: "ops".to_owned(), revision, troubles, message })
    }

    #[test]
    fn of_two_senders_only_one_announces() {
        let mut record = with_rule();
        record.apply(at(2), &announce(1)).unwrap();
        assert_eq!(record.apply(at(3), &announce(1)), Err(AlertRefusal::Outdated.into()));
        assert_eq!(record.rules["ops"].outbox.len(), 1);
    }

    #[test]
    fn a_failure_lasts_until_a_message_gets_through() {
        let (mut record, rule) = (with_rule(), || "ops".to_owned());
        let failed = AlertCommand::Failed { rule: rule(), why: "refused".to_owned() };
        record.apply(at(2), &announce(1)).unwrap();
        record.apply(at(3), &failed).unwrap();
        record.apply(at(4), &failed).unwrap();
        assert_eq!(record.rules["ops"].failure.as_ref().unwrap().since, at(3).time);
        record.apply(at(5), &AlertCommand::Delivered { rule: rule(), id: "1".to_owned() }).unwrap();
        assert_eq!(record.apply(at(6), &failed), Err(CommandRefusal::NoChange), "a former sender is late");
        assert_eq!(record.rules["ops"].failure, None);
    }

    #[test]
    fn messages_that_are_too_many_or_too_old_are_given_up_and_counted() {
        let mut record = with_rule();
        (1..=100).for_each(|revision| record.apply(at(revision + 1), &announce(revision)).unwrap());
        assert_eq!((record.rules["ops"].outbox.len(), record.rules["ops"].given_up), (OUTBOX_MAX, 36));
        record
            .apply(at(200), &AlertCommand::GiveUp { rule: "ops".to_owned(), before: at(100).time })
            .unwrap();
        assert_eq!((record.rules["ops"].outbox.len(), record.rules["ops"].given_up), (1, 99));
    }
}

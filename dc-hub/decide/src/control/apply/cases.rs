//! Applies the commands about cases.

use std::sync::Arc;

use wire::UnixMicros;
use wire::clock::TrustedTime;

use super::{CommandRefusal, ControlState, LogPosition};
use crate::control::LogFormat;
use crate::control::cases::{
    CaseCommand, CaseRecord, CaseRefusal, CaseRegistry, DESCRIPTION_BYTES_MAX, FILES_MAX, KEPT, LINKS_MAX,
    LinkRecord, LinkUses, Place,
};
use crate::control::waits::{Spared, Wait};
use crate::ids::NodeId;

const NAME_BYTES_MAX: usize = 255;
/// Of a link's recipient and maker together.
const LINK_TEXT_BYTES_MAX: usize = 2048;

impl ControlState {
    pub fn cases(&self) -> &Arc<CaseRegistry> {
        &self.cases
    }

    /// When a case goes unless a wait is cancelled. `None` if that isn't known yet.
    pub fn case_end(&self, id: &str, now: UnixMicros) -> Option<UnixMicros> {
        let case = self.cases.get(id)?;
        let due = |link| Some(self.waits.due(self.wait_of_case(id, link)?, now));
        let ends = case.links.iter().map(|link| link.end().min(due(Some(link.number)).unwrap_or(link.until)));
        let kept_until = case.kept_from.map(|from| ends.fold(from + KEPT, Ord::max));
        kept_until.into_iter().chain(due(None)).min()
    }

    /// `None` if the time changes nothing.
    pub fn ageing_of_cases(&self, now: TrustedTime) -> Option<CaseCommand> {
        let (now, all) = (now.get(), self.cases.all());
        let deletes = self.does_ageing_delete() && all.values().any(|case| case.is_over(now));
        let is_due = match deletes {
            true => self.deletion_permit().is_some(),
            false => all.values().any(|case| case.has_aged(now)),
        };
        is_due.then_some(CaseCommand::Age { now })
    }

    /// A log of an earlier format doesn't know the permit, so there the proposer has to.
    fn does_ageing_delete(&self) -> bool {
        match self.format >= LogFormat::DELETION_PERMIT {
            true => self.deletion_permit().is_some(),
            false => !self.deletion_suspended,
        }
    }

    fn wait_of_case(&self, case: &str, of_link: Option<u32>) -> Option<&Wait> {
        let is_its = |wait: &&Wait| matches!(&wait.spared, Spared::Case { id, link } if id == case && *link == of_link);
        self.waits.waiting.values().map(Arc::as_ref).find(is_its)
    }

    pub(super) fn let_case_go(&mut self, id: &str, link: Option<u32>) {
        let all = Arc::make_mut(&mut self.cases);
        all.revision += 1;
        match link {
            Some(link) => all.link_mut(id, link).into_iter().for_each(|link| link.keeps_case = false),
            None => all.remove(id, self.store.is_some()),
        }
        self.end_waits_of_gone_cases();
    }

    pub(super) fn put_case_back(&mut self, id: &str) {
        let all = Arc::make_mut(&mut self.cases);
        all.revision += 1;
        all.case_mut(id).into_iter().for_each(|case| case.is_deleted = false);
    }

    fn end_waits_of_gone_cases(&mut self) {
        let cases = self.cases.clone();
        self.take_waits(|_, wait| matches!(&wait.spared, Spared::Case { id, .. } if cases.get(id).is_none()));
    }

    pub(super) fn apply_case_command(
        &mut self,
        at: LogPosition,
        command: &CaseCommand,
    ) -> Result<(), CommandRefusal> {
        let (has_store, may_delete) = (self.store.is_some(), self.does_ageing_delete());
        let mut all = CaseRegistry::clone(&self.cases);
        match command {
            CaseCommand::Add { id, case } => all.add(id, case)?,
            CaseCommand::AddLink { id, link } => add_link(all.case_mut(id)?, link)?,
            CaseCommand::Withdraw { id, link: number, by } => {
                let week_ends = all.case_mut(id)?.kept_from.map(|from| from + KEPT);
                let link = all.link_mut(id, *number)?;
                if link.withdrawn.is_none() {
                    link.withdrawn = Some(at.time);
                    // A withdrawal is never refused. Without room for its wait, the case just stays.
                    let spared = Spared::Case { id: id.clone(), link: Some(*number) };
                    link.keeps_case = !link.has_ended
                        && week_ends < Some(link.until)
                        && (self.check_room_for_wait().is_err() || self.begin_wait(at, by, spared));
                }
            }
            CaseCommand::Delete { id, .. }
                if all.get(id).is_none() || self.wait_of_case(id, None).is_some() => {}
            CaseCommand::Delete { id, by } => {
                self.check_room_for_wait()?;
                match self.begin_wait(at, by, Spared::Case { id: id.clone(), link: None }) {
                    true => all.case_mut(id)?.is_deleted = true,
                    false => all.remove(id, has_store),
                }
                // Also if it was marked already, as one can be that a restored log got back without its wait.
                all.revision += 1;
            }
            CaseCommand::Count { node, links } => links.iter().for_each(|used| all.count(*node, used)),
            CaseCommand::Copied { id, to } => all.note_copy(id, *to),
            CaseCommand::Lost { id, at: Place::Store } => all.case_mut(id)?.is_stored = false,
            CaseCommand::Lost { id, at: Place::Node(node) } => {
                all.case_mut(id)?.holders.remove(node);
            }
            CaseCommand::Share { id, is_shared } => all.case_mut(id)?.is_shared = Some(*is_shared),
            CaseCommand::Purged { ids } => all.discarded.retain(|id| !ids.contains(id)),
            CaseCommand::Age { now } => all.age(*now, may_delete, has_store),
        }
        if all == *self.cases {
            return Err(CommandRefusal::NoChange);
        }
        all.revision += u64::from(!matches!(command, CaseCommand::Count { .. }));
        self.cases = Arc::new(all);
        self.end_waits_of_gone_cases();
        Ok(())
    }
}

impl CaseRegistry {
    fn case_mut(&mut self, id: &str) -> Result<&mut CaseRecord, CaseRefusal> {
        self.cases.get_mut(id).map(Arc::make_mut).ok_or(CaseRefusal::Unknown)
    }

    fn link_mut(&mut self, id: &str, number: u32) -> Result<&mut LinkRecord, CaseRefusal> {
        self.case_mut(id)?.links.iter_mut().find(|link| link.number == number).ok_or(CaseRefusal::Unknown)
    }

    fn add(&mut self, id: &str, case: &CaseRecord) -> Result<(), CaseRefusal> {
        let is_valid = is_plain(id)
            && case.description.len() <= DESCRIPTION_BYTES_MAX
            && case.files.len() <= FILES_MAX
            && case.files.iter().all(|file| is_plain(&file.name) && is_plain(&file.sha256));
        if !is_valid {
            return Err(CaseRefusal::Invalid);
        }
        if !self.cases.contains_key(id) {
            self.check_room(0)?;
            self.cases.insert(id.to_owned(), Arc::new(CaseRecord { links: Vec::new(), ..case.clone() }));
            self.discarded.remove(id);
        }
        let known = self.case_mut(id)?;
        case.links.iter().try_for_each(|link| add_link(known, link))
    }

    fn remove(&mut self, id: &str, has_store: bool) {
        if self.cases.remove(id).is_some() && has_store {
            self.discarded.insert(id.to_owned());
        }
    }

    fn count(&mut self, node: NodeId, used: &LinkUses) {
        if let Ok(link) = self.link_mut(&used.case, used.link) {
            let uses = link.uses.entry(node).or_default();
            *uses = used.uses.max(*uses);
            link.last_used = link.last_used.max(Some(used.last));
        }
    }

    fn note_copy(&mut self, id: &str, to: Option<Place>) {
        let Ok(case) = self.case_mut(id) else {
            // It has ended while it was uploaded.
            self.discarded.extend((to == Some(Place::Store) && is_plain(id)).then(|| id.to_owned()));
            return;
        };
        case.is_new = false;
        case.is_stored |= to == Some(Place::Store);
        if let Some(Place::Node(node)) = to {
            case.holders.insert(node);
        }
    }

    fn age(&mut self, now: UnixMicros, may_delete: bool, has_store: bool) {
        for case in self.cases.values_mut().filter(|case| case.has_aged(now)).map(Arc::make_mut) {
            case.kept_from.get_or_insert(now);
            case.links.iter_mut().for_each(|link| link.has_ended |= link.until <= now);
        }
        let over = self.cases.iter().filter(|(_, case)| may_delete && case.is_over(now));
        for id in Vec::from_iter(over.map(|(id, _)| id.clone())) {
            self.remove(&id, has_store);
        }
    }
}

fn add_link(case: &mut CaseRecord, link: &LinkRecord) -> Result<(), CaseRefusal> {
    if let Some(known) = case.links.iter_mut().find(|known| known.hash == link.hash) {
        known.withdrawn = known.withdrawn.or(link.withdrawn);
        return Ok(());
    }
    if case.links.len() >= LINKS_MAX {
        return Err(CaseRefusal::TooManyLinks);
    }
    if link.recipient.len() + link.by.len() > LINK_TEXT_BYTES_MAX {
        return Err(CaseRefusal::Invalid);
    }
    let number = case.links.last().map_or(1, |last| last.number + 1);
    case.links.push(LinkRecord { number, ..link.clone() });
    Ok(())
}

/// It becomes the name of a file, a folder or an object.
fn is_plain(name: &str) -> bool {
    (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.starts_with('.') && !name.contains(['/', '\0'])
}

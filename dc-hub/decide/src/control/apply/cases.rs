//! Applies the commands about cases.

use std::sync::Arc;

use wire::UnixMicros;

use super::{CommandRefusal, ControlState, LogPosition};
use crate::control::cases::{
    CaseCommand, CaseRecord, CaseRefusal, CaseRegistry, DESCRIPTION_BYTES_MAX, FILES_MAX, LINKS_MAX,
    LinkRecord, LinkUses, Place,
};
use crate::ids::NodeId;

const NAME_BYTES_MAX: usize = 255;
/// Of a link's recipient and maker together.
const LINK_TEXT_BYTES_MAX: usize = 2048;

impl ControlState {
    pub fn cases(&self) -> &Arc<CaseRegistry> {
        &self.cases
    }

    pub(super) fn apply_case_command(
        &mut self,
        at: LogPosition,
        command: &CaseCommand,
    ) -> Result<(), CommandRefusal> {
        let (has_store, may_delete) = (self.store.is_some(), !self.deletion_suspended);
        let mut all = CaseRegistry::clone(&self.cases);
        match command {
            CaseCommand::Add { id, case } => all.add(id, case)?,
            CaseCommand::AddLink { id, link } => add_link(all.case_mut(id)?, link)?,
            CaseCommand::Withdraw { id, link, .. } => {
                all.link_mut(id, *link)?.withdrawn.get_or_insert(at.time);
            }
            CaseCommand::Delete { id, .. } => all.remove(id, has_store),
            CaseCommand::Count { node, links } => links.iter().for_each(|used| all.count(*node, used)),
            CaseCommand::Copied { id, to } => all.note_copy(id, *to),
            CaseCommand::Lost { id, at: Place::Store } => all.case_mut(id)?.is_stored = false,
            CaseCommand::Lost { id, at: Place::Node(node) } => {
                all.case_mut(id)?.holders.remove(node);
            }
            CaseCommand::Purged { ids } => all.discarded.retain(|id| !ids.contains(id)),
            CaseCommand::Age { now } => all.age(*now, may_delete, has_store),
        }
        if all == *self.cases {
            return Err(CommandRefusal::NoChange);
        }
        all.revision += u64::from(!matches!(command, CaseCommand::Count { .. }));
        self.cases = Arc::new(all);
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

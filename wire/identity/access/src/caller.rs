//! The identity and rights of a request's sender.

use std::sync::Arc;

use wire::{SiteId, UnixMicros};

use crate::accounts::Accounts;
use crate::grant::{Grant, Right, Scope};
use crate::secret::SecretHash;
use crate::session::Session;

/// The sender of a request, with their current rights.
#[derive(Clone, Debug)]
pub struct Caller {
    /// `None` for whoever has the daemon's own token.
    name: Option<Arc<str>>,
    grants: Arc<[Grant]>,
    /// Where it may post events without a role.
    posts_events: Option<Arc<Scope>>,
    /// The only site that its grants for all sites cover.
    home: Option<SiteId>,
    /// For labels of sites.
    accounts: Arc<Accounts>,
}

impl Caller {
    pub fn new(name: &str, grants: &[Grant], accounts: Arc<Accounts>) -> Self {
        Self { name: Some(name.into()), grants: grants.into(), posts_events: None, home: None, accounts }
    }

    pub fn posting_events(self, scope: Option<Scope>) -> Self {
        Self { posts_events: scope.map(Arc::new), ..self }
    }

    /// For a machine that also has footage of other sites: grants for all sites cover only `site` and the machine itself.
    pub fn confined_to(self, site: SiteId) -> Self {
        Self { home: Some(site), ..self }
    }

    /// A caller with the daemon's own token. It has all rights, since anyone who can read the token could also change the
    /// daemon's files.
    pub fn local() -> Self {
        Self {
            name: None,
            grants: [Grant::administrator()].into(),
            posts_events: None,
            home: None,
            accounts: Arc::default(),
        }
    }

    /// Whether it has the daemon's own token.
    pub fn is_local(&self) -> bool {
        self.name.is_none()
    }

    /// For the audit log.
    pub fn name(&self) -> &str {
        self.name.as_deref().unwrap_or("root")
    }

    /// The name under which something is done that a request claims to be done by `claimed`. The daemon's own token has
    /// no name, so the command line sends that of its login, which is shown as a claim beside `root`.
    pub fn acting_as(&self, claimed: &str) -> String {
        match &self.name {
            None if !claimed.is_empty() && claimed != self.name() => format!("{} ({claimed})", self.name()),
            _ => self.name().to_owned(),
        }
    }

    pub fn grants(&self) -> &[Grant] {
        &self.grants
    }

    /// Where it may post events without a role.
    pub fn posts_events(&self) -> Option<&Scope> {
        self.posts_events.as_deref()
    }

    fn scopes_of(&self, right: Right) -> impl Iterator<Item = &Scope> {
        let by_role = self.grants.iter().filter(move |grant| grant.includes(right)).map(|grant| &grant.scope);
        by_role.chain(self.posts_events().filter(|_| right == Right::PostEvents))
    }

    pub fn may(&self, right: Right, site: &SiteId) -> bool {
        let labels = self.accounts.labels(site);
        let is_away = self.home.as_ref().is_some_and(|home| home != site);
        self.scopes_of(right).any(|scope| !(is_away && *scope == Scope::All) && scope.covers(site, labels))
    }

    /// Whether the caller has this right at all sites and for the hub itself.
    pub fn has_right_globally(&self, right: Right) -> bool {
        self.scopes_of(right).any(|scope| *scope == Scope::All)
    }

    /// Whether the caller has this right at one site or more.
    pub fn has_right_at_any_site(&self, right: Right) -> bool {
        self.scopes_of(right).next().is_some()
    }
}

impl Accounts {
    /// Authenticates a session.
    pub fn caller_of_session(self: &Arc<Self>, session: &Session) -> Option<Caller> {
        let user = self.users().get(&session.user)?;
        Some(Caller::new(session.user.as_str(), &user.grants, self.clone()))
    }

    /// Authenticates an API token.
    pub fn caller_of_token(self: &Arc<Self>, shown: &str, now: UnixMicros) -> Option<Caller> {
        let hash = SecretHash::of(shown);
        let (name, token) =
            self.tokens().iter().find(|(_, token)| token.hash == hash && now < token.expires)?;
        let caller = Caller::new(&format!("token {name}"), &token.grants, self.clone());
        Some(caller.posting_events(token.posts_events.clone()))
    }
}

//! The identity and rights of a request's sender.

use std::sync::Arc;

use wire::{SiteId, UnixMicros};

use crate::accounts::Accounts;
use crate::grant::{Grant, Right, Scope};
use crate::principal::{LOCAL_NAME, Principal};
use crate::secret::SecretHash;
use crate::session::Session;

/// The sender of a request, with their current rights.
#[derive(Clone, Debug)]
pub struct Caller {
    /// `None` for whoever has the daemon's own token.
    name: Option<Arc<str>>,
    /// As in its [`Principal`].
    created: Option<UnixMicros>,
    grants: Arc<[Grant]>,
    must_enrol: bool,
    /// Where it may post events without a role.
    posts_events: Option<Arc<Scope>>,
    /// The only site that its grants for all sites cover.
    home: Option<SiteId>,
    /// For labels of sites.
    accounts: Arc<Accounts>,
}

impl Caller {
    pub fn new(name: &str, grants: &[Grant], accounts: Arc<Accounts>) -> Self {
        Self {
            name: Some(name.into()),
            created: None,
            grants: grants.into(),
            must_enrol: false,
            posts_events: None,
            home: None,
            accounts,
        }
    }

    pub fn created_at(self, created: Option<UnixMicros>) -> Self {
        Self { created, ..self }
    }

    /// Takes all rights from somebody who lacks a second factor that is required.
    pub fn only_for_enrolment(self) -> Self {
        Self { grants: Arc::default(), must_enrol: true, ..self }
    }

    pub fn must_enrol(&self) -> bool {
        self.must_enrol
    }

    pub fn principal(&self) -> Principal {
        Principal { name: self.name().to_owned(), created: self.created }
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
            created: None,
            grants: [Grant::administrator()].into(),
            must_enrol: false,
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
        self.name.as_deref().unwrap_or(LOCAL_NAME)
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
        Some(self.caller(session.user.as_str(), &user.grants))
    }

    /// Authenticates an API token.
    pub fn caller_of_token(self: &Arc<Self>, shown: &str, now: UnixMicros) -> Option<Caller> {
        let hash = SecretHash::of(shown);
        let (name, token) =
            self.tokens().iter().find(|(_, token)| token.hash == hash && now < token.expires)?;
        let caller = self.caller(&Principal::name_of_token(name), &token.grants);
        Some(caller.posting_events(token.posts_events.clone()))
    }

    fn caller(self: &Arc<Self>, name: &str, grants: &[Grant]) -> Caller {
        Caller::new(name, grants, self.clone()).created_at(self.principal(name).created)
    }
}

//! When accounts and tokens were created, and who made each token.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use wire::UnixMicros;

use super::Accounts;
use crate::command::AccountRefusal;
use crate::name::UserName;
use crate::principal::{LOCAL_NAME, Principal};
use crate::token::ApiToken;

/// The oldest is forgotten first.
const FORMER_TOKENS_MAX: usize = 1000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Origins {
    /// By the names of principals.
    present: BTreeMap<String, Origin>,
    /// Tokens that were removed or have expired. What they made still leads back to their makers.
    former_tokens: VecDeque<Descent>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Origin {
    created: UnixMicros,
    maker_created: Option<UnixMicros>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Descent {
    token: Principal,
    maker: Principal,
}

impl Accounts {
    pub fn records_origins(&self) -> bool {
        self.origins.is_some()
    }

    /// Whoever has this name now.
    pub fn principal(&self, name: &str) -> Principal {
        Principal { name: name.to_owned(), created: self.origin(name).map(|origin| origin.created) }
    }

    /// `first`, and then the tokens that go back to it, former ones too. Each comes after its maker.
    pub fn with_descendants(&self, first: &[Principal]) -> Vec<Principal> {
        let present = self.tokens.iter().map(|(name, token)| self.descent(name, token));
        let former = self.origins.iter().flat_map(|origins| origins.former_tokens.iter().cloned());
        let mut by_maker = BTreeMap::<Principal, Vec<Principal>>::new();
        for Descent { token, maker } in present.chain(former) {
            by_maker.entry(maker).or_default().push(token);
        }
        let (mut all, mut next) = (first.to_vec(), 0);
        let mut seen: BTreeSet<_> = all.iter().cloned().collect();
        while let Some(maker) = all.get(next) {
            let made = by_maker.remove(maker).unwrap_or_default();
            all.extend(made.into_iter().filter(|token| seen.insert(token.clone())));
            next += 1;
        }
        all
    }

    /// The token that a principal is, unless it was removed.
    pub fn token_of(&self, principal: &Principal) -> Option<(&UserName, &ApiToken)> {
        let name = UserName::new(principal.name.strip_prefix("token ")?).ok()?;
        self.tokens.get_key_value(&name).filter(|_| self.principal(&principal.name) == *principal)
    }

    /// A request that was under way during its sender's removal must not leave a token behind that leads to nobody.
    pub(super) fn check_maker(&self, name: &str) -> Result<(), AccountRefusal> {
        let exists = name == LOCAL_NAME
            || self.token_of(&self.principal(name)).is_some()
            || self.users.keys().any(|user| user.as_str() == name);
        match exists || !self.records_origins() {
            true => Ok(()),
            false => Err(AccountRefusal::MakerRemoved(name.to_owned())),
        }
    }

    pub(super) fn note_creation(&mut self, now: UnixMicros, name: String, maker: Option<&str>) {
        let maker_created = maker.and_then(|maker| self.principal(maker).created);
        if let Some(origins) = &mut self.origins {
            origins.present.insert(name, Origin { created: now, maker_created });
        }
    }

    pub(super) fn forget_origin(&mut self, name: &str) {
        if let Some(origins) = &mut self.origins {
            origins.present.remove(name);
        }
    }

    pub(super) fn remove_token(&mut self, name: &UserName) -> Option<ApiToken> {
        let token = self.tokens.remove(name)?;
        let descent = self.descent(name, &token);
        self.forget_origin(&descent.token.name);
        if let Some(Origins { former_tokens, .. }) = &mut self.origins {
            former_tokens.retain_back(FORMER_TOKENS_MAX - 1);
            former_tokens.push_back(descent);
        }
        Some(token)
    }

    fn origin(&self, name: &str) -> Option<&Origin> {
        self.origins.as_ref()?.present.get(name)
    }

    fn descent(&self, name: &UserName, token: &ApiToken) -> Descent {
        let name = Principal::name_of_token(name);
        let created = self.origin(&name).and_then(|origin| origin.maker_created);
        Descent { token: self.principal(&name), maker: Principal { name: token.created_by.clone(), created } }
    }
}

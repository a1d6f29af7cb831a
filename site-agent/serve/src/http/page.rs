//! Long lists come in pages.

use serde::Deserialize;
use utoipa::IntoParams;

use crate::http::error::ApiError;

/// The default, and the most that a client can ask for.
const LIMIT_MAX: usize = 1000;

/// Which part of a list to return.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct PageQuery {
    /// At most so many: 1 to 1000, which is the default.
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<usize>,
    /// Continue where a page ended: its `next`.
    pub cursor: Option<String>,
}

impl PageQuery {
    pub fn limit(&self) -> Result<usize, ApiError> {
        match self.limit {
            None => Ok(LIMIT_MAX),
            Some(limit) if (1..=LIMIT_MAX).contains(&limit) => Ok(limit),
            Some(limit) => {
                Err(ApiError::invalid("limit", format!("is {limit}, but must be from 1 to {LIMIT_MAX}")))
            }
        }
    }

    /// The part of a sorted list that follows the cursor, and the cursor of the next page. `key` identifies an item and its
    /// place.
    pub fn take<T>(
        &self,
        items: impl IntoIterator<Item = T>,
        key: impl Fn(&T) -> String,
    ) -> Result<(Vec<T>, Option<String>), ApiError> {
        let limit = self.limit()?;
        let mut items: Vec<_> = match &self.cursor {
            Some(cursor) => items.into_iter().filter(|item| key(item) > *cursor).take(limit + 1).collect(),
            None => items.into_iter().take(limit + 1).collect(),
        };
        let more = items.len() > limit;
        items.truncate(limit);
        let next = items.last().filter(|_| more).map(key);
        Ok((items, next))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_contain_everything_once() {
        let (mut seen, mut cursor) = (Vec::new(), None);
        loop {
            let page = PageQuery { limit: Some(3), cursor };
            let (items, next) = page.take('a'..='g', char::to_string).unwrap();
            seen.extend(items);
            cursor = next;
            if cursor.is_none() {
                break;
            }
        }
        assert_eq!(seen, ('a'..='g').collect::<Vec<_>>());
        assert!(PageQuery { limit: Some(0), cursor: None }.limit().is_err());
    }
}

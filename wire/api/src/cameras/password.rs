//! A camera's password, which no message repeats.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Never part of an answer, except that `POST /fleet/import` returns those that it was sent.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "serde_json::Value")]
#[schema(value_type = String, format = Password)]
pub struct CameraPassword(pub String);

impl TryFrom<serde_json::Value> for CameraPassword {
    type Error = &'static str;

    /// serde's own message would quote a password that was sent as a number.
    fn try_from(value: serde_json::Value) -> Result<Self, Self::Error> {
        value.as_str().map(|text| Self(text.to_owned())).ok_or("a password must be a string")
    }
}

impl fmt::Debug for CameraPassword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CameraPassword(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_does_not_quote_the_password() {
        assert!(
            !serde_json::from_str::<CameraPassword>("123456").unwrap_err().to_string().contains("123456")
        );
    }
}

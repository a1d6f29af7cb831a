//! The second factor of an account.

use access::UserName;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::UnixMicros;

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SecondFactorView {
    #[schema(value_type = i64)]
    pub enrolled_us: UnixMicros,
    pub recovery_codes_left: usize,
    /// The hub was restored from a backup without the app's secret.
    pub only_recovery_codes: bool,
}

/// A secret for an authenticator app. The hub keeps it only once it is confirmed.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct OfferedSecondFactor {
    /// In Base32. Codes have six digits, change every 30 seconds, and use SHA-1.
    pub secret: String,
    /// The same as an `otpauth://` address.
    pub url: String,
    /// That address as a QR code.
    pub qr_svg: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewSecondFactor {
    /// The present password of your account.
    pub password: String,
    /// As it was offered.
    pub secret: String,
    /// What the app shows for that secret.
    pub code: String,
    /// If the account has a second factor already: a code of that one, or one of its recovery codes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_code: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct EnrolledSecondFactor {
    #[schema(value_type = String)]
    pub user: UserName,
    /// Each works once instead of the app's code. They aren't shown again.
    pub recovery_codes: Vec<String>,
}

//! A fleet's description, made of a spreadsheet or of `fleet.toml`.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::description::FleetDescription;

/// Of a TOML or CSV file.
pub const FILE_BYTES_MAX: usize = 32 << 20;

/// The options of `holdfast fleet import`. They concern only spreadsheets.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ImportFleet {
    /// Such as `windows-1250`. By default UTF-8, or UTF-16 with a byte order mark.
    pub encoding: Option<String>,
    /// The headers of the columns that become labels of the sites, separated by commas.
    pub label: Option<String>,
    /// The headers of the columns that aren't read, likewise.
    pub ignore: Option<String>,
}

/// A file with mistakes is no error of the request: it has `mistakes` and no `fleet`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FleetImport {
    /// For `POST /fleet`. It has the passwords of the spreadsheet. Null if there are mistakes.
    pub fleet: Option<FleetDescription>,
    /// What was guessed or left out.
    pub notes: Vec<ImportRemark>,
    /// In the order of their lines.
    pub mistakes: Vec<ImportRemark>,
    /// Notes and mistakes beyond the first 1,000 are only counted.
    pub left_out: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImportRemark {
    /// From 1, like the rows of a spreadsheet. Null if it concerns the whole file.
    pub line: Option<usize>,
    pub message: String,
}

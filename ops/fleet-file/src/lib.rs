//! A fleet as a TOML file, and as a spreadsheet.

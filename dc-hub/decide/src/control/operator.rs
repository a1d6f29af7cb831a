//! Names of operators.

/// The name of an operator, for the audit log.
pub type OperatorName = String;

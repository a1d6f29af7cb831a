//! Confines programs that read what cameras send.

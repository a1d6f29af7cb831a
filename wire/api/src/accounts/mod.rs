//! Users, tokens, sessions and sign-in.

//! Invitations for sites, nodes and gateways.

//! Authority over sites, the hub's nodes, and the plan for standbys.

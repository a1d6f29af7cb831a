//! What the hub asks of its sites: settings, cameras, updates, fetches and scrubs.
//!
//! | module | holds | never knows |
//! |---|---|---|
//! | [`fetch_requests`] | user requests for footage that only a site has | connections |
//! | [`encryption`] | the hub's key for sites that encrypt, and who gets keys back | the format of their files |
//! | [`outside_hours`] | footage from times that the hub had excluded | why it was recorded |
//! | [`plan`] | changes of many sites from one description | how a site applies its settings |
//! | [`policies`] | the sites' replication policies | what is sent |
//! | [`scrubs`] | scrubs of sites, requested at the hub | connections |
//! | [`provisioning`] | delivers changes of cameras to their sites | how a camera is tried |
//! | [`updates`] | carries packages to sites, and tells each when to install | whether a package is genuine |
//! | `certificates` | certificates that expire soon | how that is shown |
//! | `removed` | hides sites that are out of service | who removed them |
//! | [`session_reports`] | sites whose footage reaches no node | why it doesn't |

pub mod certificates;
pub mod encryption;
pub mod fetch_requests;
pub mod outside_hours;
pub mod plan;
pub mod policies;
pub mod provisioning;
pub mod removed;
pub mod scrubs;
pub mod session_reports;
pub mod updates;

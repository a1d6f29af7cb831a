//! What people call the site and the cameras of an export.

use api::footage::Job;

use crate::context::app::ApiState;

/// Today's names, unless it has some: a case keeps those that its report has.
pub(super) fn with_names(shared: &ApiState, mut job: Job) -> Job {
    if job.names.is_empty() {
        job.names = shared.served.cameras.names(&job.site);
        job.names.cameras.retain(|camera, _| {
            job.streams.iter().any(|stream| stream.camera() == camera)
                || job.stills.iter().any(|still| still.moment.camera == *camera)
        });
    }
    job
}

//! Modules that a standby wouldn't run.

use std::collections::{BTreeMap, BTreeSet};

use crate::status::problem::{Problem, ProblemKind as Kind};
use crate::status::recording::StandbyCamera;

/// One problem for each site: the cause is usually the same for all its cameras.
pub(super) fn unprotected(cameras: &BTreeMap<String, StandbyCamera>) -> Vec<Problem> {
    let mut sites: BTreeMap<&str, BTreeMap<&str, BTreeSet<&str>>> = BTreeMap::new();
    for (camera, known) in cameras {
        let site = camera.split('/').next().unwrap_or(camera);
        for module in known.modules.iter().filter(|module| module.needs_attention) {
            sites.entry(site).or_default().entry(&module.name).or_default().insert(&module.reason);
        }
    }
    let problem = |(site, modules): (&str, BTreeMap<&str, BTreeSet<&str>>)| {
        let names = Vec::from_iter(modules.keys().copied()).join(", ");
        let reasons: BTreeSet<&str> = modules.into_values().flatten().collect();
        let what = format!("the standby of site {site} wouldn't run these modules: {names}");
        Problem::about(Kind::ModulesNotProtected, site, what, &Vec::from_iter(reasons).join("; "))
    };
    sites.into_iter().map(problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::StandbyModule;

    #[test]
    fn a_site_has_one_problem_and_none_for_what_it_wants_to_keep() {
        let camera = |name: &str, needs_attention| {
            let (name, reason) = (name.to_owned(), "it is missing".to_owned());
            let modules = vec![StandbyModule { name, protected: false, reason, needs_attention }];
            StandbyCamera { modules, ..StandbyCamera::default() }
        };
        let cameras = [("a/door", "people", true), ("a/till", "count", true), ("b/door", "people", false)];
        let cameras = cameras.map(|(id, name, is_wrong)| (id.to_owned(), camera(name, is_wrong)));
        let problems = unprotected(&cameras.into());
        assert_eq!(problems.len(), 1);
        assert!(format!("{problems:?}").contains("site a wouldn't run these modules: count, people"));
    }
}

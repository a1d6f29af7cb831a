//! The part of `holdfast plan` about the loss of a failure domain.

use api::control::DomainLoss;
use api::status::human;

use crate::client::clean;
use crate::commands::table::Tone;

/// Of longer lists, only `--json` has all.
const NAMED_MAX: usize = 5;

pub(super) fn describe(loss: &DomainLoss, colours: bool) -> String {
    let mut text = clean(&format!("without domain {} ({}):", loss.domain, loss.case.lost.join(", ")));
    let answers = [
        ("majority", majority(loss)),
        ("standbys", standbys(loss)),
        ("issuers", issuers(loss)),
        ("footage", footage(loss)),
    ];
    for (subject, answer) in answers.into_iter().chain(cases(loss).map(|lost| ("cases", Err(lost)))) {
        let answer = match answer {
            Ok(well) => Tone::Good.paint(&clean(&well), colours),
            Err(bad) => Tone::Bad.paint(&clean(&bad), colours),
        };
        text += &format!("\n  {subject:9}{answer}");
    }
    format!("\n{text}\n")
}

/// A sentence, which is an error if it tells of a loss.
type Answer = Result<String, String>;

fn majority(loss: &DomainLoss) -> Answer {
    match loss.case.has_majority {
        true => Ok("the other nodes keep deciding".to_owned()),
        false => Err("LOST: nothing can be decided or changed".to_owned()),
    }
}

fn standbys(loss: &DomainLoss) -> Answer {
    match Vec::from_iter(loss.case.unplaced.keys().cloned()) {
        _ if !loss.case.has_majority => Err("none can be started".to_owned()),
        sites if sites.is_empty() => Ok("every site has one".to_owned()),
        sites => Err(format!("none for {}", some_of(&sites))),
    }
}

fn issuers(loss: &DomainLoss) -> Answer {
    match &loss.issuers_left[..] {
        _ if loss.loses_last_issuer() => {
            Err("none is left, so no machine can join or renew its certificate".to_owned())
        }
        [] => Ok("the domain has none".to_owned()),
        left => Ok(format!("{} can still sign certificates", some_of(left))),
    }
}

fn footage(loss: &DomainLoss) -> Answer {
    match &loss.sites_losing_footage[..] {
        [] if loss.has_store => Ok("it is in the object store, which must outlive the domain too".to_owned()),
        [] => Ok("these nodes keep none".to_owned()),
        sites => Err(format!(
            "the hub loses its copy of {}; only what the sites still have comes back",
            some_of(sites)
        )),
    }
}

fn cases(loss: &DomainLoss) -> Option<String> {
    let lost = &loss.cases_lost;
    (!lost.is_empty())
        .then(|| format!("all copies of {} are lost: {}", human::count(lost.len(), "case"), some_of(lost)))
}

fn some_of(names: &[String]) -> String {
    match names.split_at_checked(NAMED_MAX) {
        Some((named, more @ [_, ..])) => format!("{} and {} more", named.join(", "), more.len()),
        _ => names.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_domain_gets_an_answer_for_majority_standbys_issuers_and_footage() {
        let loss = serde_json::json!({
            "domain": "east", "ok": false, "lost": ["hub-1", "hub-2"], "has_majority": false, "placed": {}, "unplaced": {},
            "issuers_lost": ["hub-1"], "issuers_left": ["hub-3"], "has_store": false,
            "sites_losing_footage": ["a", "b", "c", "d", "e", "f", "g"], "cases_lost": ["x1"],
        });
        let expected = "
without domain east (hub-1, hub-2):
  majority LOST: nothing can be decided or changed
  standbys none can be started
  issuers  hub-3 can still sign certificates
  footage  the hub loses its copy of a, b, c, d, e and 2 more; only what the sites still have comes back
  cases    all copies of 1 case are lost: x1
";
        assert_eq!(describe(&serde_json::from_value(loss).unwrap(), false), expected);
    }
}

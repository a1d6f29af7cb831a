use super::*;
use crate::spreadsheet::Separator;

fn site(id: &str, [recorded_s, missing_s, unknown_s]: [f64; 3]) -> ReportedSite {
    let all = recorded_s + missing_s + unknown_s;
    let recorded_share = (all > 0.0).then_some(recorded_s / all);
    ReportedSite {
        recorded_share,
        recorded_s,
        missing_s,
        unknown_s,
        ..ReportedSite::new(SiteId::new(id).unwrap())
    }
}

fn report(sites: Vec<ReportedSite>) -> RecordingReport {
    RecordingReport { sites, ..RecordingReport::default() }.worst_first()
}

#[test]
fn the_worst_site_comes_first_and_only_a_complete_one_has_100_percent() {
    let drills = vec![ReportedDrill { id: "x".to_owned(), begun_us: UnixMicros(0), ok: Some(false) }];
    let all = report(vec![
        site("complete", [100.0, 0.0, 0.0]),
        site("empty", [0.0; 3]),
        ReportedSite { drills, ..site("failed", [100.0, 0.0, 0.0]) },
        site("nearly", [1e6, 0.1, 0.0]),
        site("partly", [50.0, 0.0, 50.0]),
        site("unseen", [0.0, 0.0, 100.0]),
    ]);
    let rows: Vec<_> =
        all.sites.iter().map(|site| format!("{} {}", site.site, site.describe_share())).collect();
    assert_eq!(
        rows.join(", "),
        "unseen not known, partly at least 50.00%, nearly 99.99%, failed 100.00%, empty no footage, complete 100.00%"
    );
    assert_eq!(
        all.headline(),
        "1 of 6 sites with gaps, 2 of 6 sites not fully known, 1 of 6 sites without footage, 1 drill failed"
    );
    for site in all.sites {
        assert_eq!(report(vec![site.clone()]).is_well(), site.site.as_str() == "complete", "{site:?}");
    }
}

#[test]
fn the_csv_has_a_row_for_each_site_and_names_stay_text() {
    let causes = vec![CauseTotal { cause: "camera_down".to_owned(), missing_s: 60.0 }];
    let shop = ReportedSite {
        name: Some("=1+1".to_owned()),
        causes,
        counted_share: Some(0.5),
        off_site_s: 18.0,
        oldest_us: Some(UnixMicros(60_000_000)),
        ..site("shop-1", [180.0, 60.0, 0.0])
    };
    let all = RecordingReport { revoked: vec![SiteId::new("shop-1").unwrap()], ..report(vec![shop]) };
    let text = String::from_utf8(all.to_csv(Separator::Comma).unwrap()).unwrap();
    assert_eq!(
        Vec::from_iter(text.lines().skip(1)),
        [
            "shop-1,'=1+1,1970-01-01 00:00:00,1970-01-01 00:00:00,0,75.00,180.0,60.0,0.0,0,camera down 1 min,0,0.0,0,0,,revoked,50.00,10.00,1970-01-01 00:01:00"
        ]
    );
}

#[test]
fn a_shop_that_had_not_opened_lacks_nothing() {
    let later = ReportedSite { out_of_service: true, ..site("later", [0.0; 3]) };
    let both = report(vec![later.clone(), site("open", [100.0, 0.0, 0.0])]);
    assert_eq!((both.is_well(), both.headline().as_str()), (true, "everything was recorded at 1 site"));
    assert_eq!(both.sites[1].describe_share(), "not in service");
    let alone = report(vec![later]);
    assert_eq!((alone.is_well(), alone.headline().as_str()), (false, "no site was in service"));
}

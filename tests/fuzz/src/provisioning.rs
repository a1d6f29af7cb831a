//! What a hub and a site send each other about cameras.

use std::sync::Arc;

use catalog::{Catalog, CatalogMirror};
use provision::SiteCatalogState;
use provision::messages::{Request, Response};
use provision::views;

pub(crate) fn messages(input: &[u8]) -> bool {
    let mirror = match (serde_json::from_slice(input), Response::decode(input)) {
        (Ok(Request::Apply(change)), _) => {
            CatalogMirror { waiting: vec![change], ..CatalogMirror::default() }
        }
        (Ok(Request::Settings(offer)), _) => return offer.settings.check().is_empty(),
        (_, Ok(Response::Catalog(catalog))) => CatalogMirror { catalog, ..CatalogMirror::default() },
        (request, response) => return request.is_ok() || response.is_ok(),
    };
    let catalog: Catalog = mirror.expected();
    let _ = catalog.roll_back(0).and_then(|edits| catalog.check(&edits));
    let site = SiteCatalogState { mirror: Arc::new(mirror), connected: true };
    let _ = (views::cameras(&site), views::revisions(&site));
    catalog.cameras.iter().all(|(id, settings)| provision::settings::to_recorder_camera(id, settings).is_ok())
}

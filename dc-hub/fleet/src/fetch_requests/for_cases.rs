//! The fetches that cases ask for. They are listed, limited and cancelled like any other.

use std::sync::Arc;

use api::fetches::FetchProgress;
use futures::future::BoxFuture;
use serve::{ApiError, ErrorKind, FootageFetcher, WantedFootage};

use super::hub::HubFetches;

pub struct CaseFetcher(pub Arc<HubFetches>);

impl FootageFetcher for CaseFetcher {
    fn begin(
        &self,
        WantedFootage { by, site, stream, range }: WantedFootage,
    ) -> BoxFuture<'_, Result<u64, ApiError>> {
        Box::pin(async move {
            let requests = self.0.requests.clone();
            let asked = tokio::task::spawn_blocking(move || requests.request(&by, &site, &stream, range));
            let fetch = asked.await.map_err(ApiError::internal)?;
            let fetch = fetch.map_err(|refusal| ApiError::new(ErrorKind::Refused, refusal.to_string()))?;
            Ok(self.0.share(fetch).await.fetch.id)
        })
    }

    fn progress(&self, id: u64) -> BoxFuture<'_, Result<FetchProgress, ApiError>> {
        Box::pin(async move {
            let located = self.0.all().await.into_iter().find(|one| one.fetch.id == id);
            self.0.progress(&located.ok_or_else(|| ApiError::not_found("the fetch was cancelled"))?).await
        })
    }
}

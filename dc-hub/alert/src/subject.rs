//! What a trouble is about.

use api::status::{Problem, ProblemKind as Kind};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Subject {
    /// Its recorder is dead, dark or cut off.
    Site(String),
    Camera {
        site: String,
        camera: String,
    },
    Node(String),
    /// A problem that is part of nothing larger.
    Single {
        id: String,
        kind: Kind,
        site: Option<String>,
        camera: Option<String>,
        node: Option<String>,
    },
}

impl Subject {
    pub fn single(problem: &Problem) -> Self {
        let Problem { id, kind, site, camera, node, .. } = problem.clone();
        Self::Single { id, kind, site, camera, node }
    }

    pub fn key(&self) -> String {
        match self {
            Self::Site(site) => format!("site/{site}"),
            Self::Camera { site, camera } => format!("camera/{site}/{camera}"),
            Self::Node(node) => format!("node/{node}"),
            Self::Single { id, .. } => format!("problem/{id}"),
        }
    }

    pub fn site(&self) -> Option<&str> {
        match self {
            Self::Site(site) | Self::Camera { site, .. } => Some(site),
            Self::Node(_) => None,
            Self::Single { site, .. } => site.as_deref(),
        }
    }

    pub fn camera(&self) -> Option<&str> {
        match self {
            Self::Camera { camera, .. } => Some(camera),
            Self::Site(_) | Self::Node(_) => None,
            Self::Single { camera, .. } => camera.as_deref(),
        }
    }

    pub fn node(&self) -> Option<&str> {
        match self {
            Self::Node(node) => Some(node),
            Self::Site(_) | Self::Camera { .. } => None,
            Self::Single { node, .. } => node.as_deref(),
        }
    }

    /// Whether a problem of this kind is the trouble itself, and doesn't just come with it.
    pub(crate) fn is_caused_by(&self, kind: Kind) -> bool {
        match self {
            Self::Site(_) => kind.is_of_recording() || kind.is_of_link(),
            Self::Camera { .. } => kind.is_of_recording(),
            Self::Node(_) => matches!(kind, Kind::NodeDown | Kind::NodeNotKnown),
            Self::Single { .. } => true,
        }
    }
}

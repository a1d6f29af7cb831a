//! Nodes over a log: each line of the verdict table and each way home, with the schedule that it is for.

mod drill;
mod failback;
mod overload;
mod placement;
mod recording;
mod shared_room;
mod silence;
mod takeover_bounds;
mod verdict;
mod world;

use world::World;

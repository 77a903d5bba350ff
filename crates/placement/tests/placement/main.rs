//! Tests of the planner, on a model of a cluster that carries out its plans.

mod balance;
mod merge;
mod model;
mod random;
mod repair;
mod rules;
mod scale;
mod spread;
mod tolerance;

mod fixture;
mod limits;
mod transfer;

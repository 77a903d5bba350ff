# Builds two images: kv-node (with kvctl and kv-sql) and kv-operator.
#   docker build --target kv-node --tag kv-node:0.3.0 .
#   docker build --target kv-operator --tag kv-operator:0.3.0 .
# "--build-arg PGO=false" skips the profile-guided optimisation of kv-node, which runs it under load.
# The programs write only to /data, so the root file system can be read-only.

FROM rust:1.100-trixie AS build
RUN apt-get update \
    && apt-get install --yes --no-install-recommends libclang-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/src/target \
    cargo build --locked --profile dist --package kvctl --package sql --package operator \
    && mkdir /programs \
    && for program in kvctl kv-sql kv-operator; do \
         strip --strip-debug -o "/programs/$program" "target/dist/$program"; \
       done

FROM build AS build-node
ARG PGO=true
# How many large pieces of RocksDB are compiled at once.
ARG JOBS=4
# Speeds RocksDB up in the same ways as dev/rocksdb, where that is not used.
ENV CXXFLAGS="-fno-semantic-interposition -include /src/crates/rocksdb-ext/include/build_flags.h"
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/src/target \
    case "$PGO" in \
      true) program=$(KVCLUSTER_CACHE=/src/target/cache dev/pgo) ;; \
      false) cargo build --locked --profile dist --package node && program=target/dist/kv-node ;; \
      *) echo "PGO is \"$PGO\", but must be true or false" >&2; exit 1 ;; \
    esac \
    && strip --strip-debug -o /programs/kv-node "$program"

FROM gcr.io/distroless/cc-debian13:nonroot AS kv-operator
COPY --from=build /programs/kv-operator /usr/local/bin/
USER 65532:65532
EXPOSE 8080
ENTRYPOINT ["/usr/local/bin/kv-operator"]

FROM gcr.io/distroless/cc-debian13:nonroot AS kv-node
COPY --from=build-node /programs/kv-node /programs/kvctl /programs/kv-sql /usr/local/bin/
# For kvctl and the parser of kv-sql. With an arena for each thread, what one frees is of no use to the others.
ENV MALLOC_ARENA_MAX=2
USER 65532:65532
EXPOSE 7400 7401 7402
ENTRYPOINT ["/usr/local/bin/kv-node"]

// SPDX-License-Identifier: Apache-2.0
//
// Connection::Read and Connection::Commit, with the snapshots and holds that they open and end.
#pragma once

#include <cstdint>

#include "client/database/cluster_link.h"
#include "db/remote/connection.h"

namespace firn::client {

Result<remote::ReadResponse> ReadCurrent(const SharedLink& shared,
                                         const remote::ReadRequest& request);
// Uses the link of the request's snapshot.
Result<remote::ReadResponse> ReadSnapshot(const remote::ReadRequest& request);
Result<std::uint64_t> SendCommit(ClusterLink& link, const remote::CommitRequest& request);

}  // namespace firn::client

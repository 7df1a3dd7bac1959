// SPDX-License-Identifier: Apache-2.0
//
// A Connection's reads and commits, with the snapshots and holds that they open and end. Each is an
// operation of a link. The blocking forms submit it and wait.
#pragma once

#include <cstdint>
#include <memory>

#include "client/database/cluster_link.h"
#include "db/remote/connection.h"

namespace firn::client {

// Returns the link that must serve reads from this snapshot.
Result<SharedLink> LinkOfSnapshot(const remote::ServerSnapshot& snapshot);

Result<remote::ReadResponse> AwaitRead(SharedLink link, const remote::ReadRequest& request);
Result<remote::CommitResponse> AwaitCommit(SharedLink link, const remote::CommitRequest& request);
std::unique_ptr<remote::PendingRead> SubmitRead(SharedLink link, const remote::ReadRequest& request,
                                                remote::PendingRead::Callback callback);
Result<std::unique_ptr<remote::PendingCommit>> SubmitCommit(
    SharedLink link, const remote::CommitRequest& request,
    remote::PendingCommit::Callback callback);

}  // namespace firn::client

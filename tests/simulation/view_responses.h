// SPDX-License-Identifier: Apache-2.0
// Translates between a replica and the requests and responses of a remote::Connection, as a server
// and libfirn_client do together. It covers only the default keyspace, and cuts pages at random.
#pragma once

#include <cstdint>
#include <optional>

#include "base/random.h"
#include "db/remote/connection.h"
#include "replica/state/store_view.h"
#include "replica/types/database_commands.h"
#include "simulation/transaction_history.h"

namespace firn::simulation {

// The response has only results.
Result<remote::ReadResponse> AnswerQueries(const StoreView& view,
                                           const remote::ReadRequest& request, Random& random);
// Fails with kNotFound if changes are lost. Returns nullopt if the view is behind the position.
Result<std::optional<remote::ChangePage>> ReadChangePage(const StoreView& view,
                                                         std::uint64_t cluster_id,
                                                         const remote::ChangePosition& after,
                                                         Random& random);
// The command refers to the request and the history.
CommitCommand CommandFor(const remote::CommitRequest& request, std::uint64_t cluster_id,
                         TransactionHistory& history);

}  // namespace firn::simulation

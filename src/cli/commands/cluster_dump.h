// SPDX-License-Identifier: Apache-2.0
//
// Reads one snapshot of a cluster into a sink, in the order of transfer::DumpDirectory.
#pragma once

#include <optional>
#include <string>

#include "cli/store/client_command.h"
#include "cli/store/store.h"
#include "cli/transfer/record.h"

namespace firn::cli {

struct ClusterDump {
  const ClientContext& context;
  Store& store;  // Has selected `keyspace`.
  KeySpan keys;
  std::optional<std::string> keyspace;  // As in transfer::DumpScope.
  bool drops_leases;
};

// Fails if the user's roles hide a keyspace of the dump, or a part of one.
Outcome DumpCluster(const ClusterDump& dump, transfer::RecordSink& sink);

}  // namespace firn::cli

// SPDX-License-Identifier: Apache-2.0
//
// Sends calls of DatabaseService that all see one state. The first read opens a snapshot, and later
// calls go to the member that has it. They fail with kScanExpired if that member has lost it. Not
// thread-safe.
#pragma once

#include <string>
#include <utility>

#include "client/client.h"

namespace firn::client {

class SnapshotReader {
 public:
  // `client` must outlive the reader.
  SnapshotReader(Client& client, CallOptions options)
      : client_(client), options_(std::move(options)) {}
  // Releases the snapshot. If that fails, it ends by its timeout.
  ~SnapshotReader();
  SnapshotReader(const SnapshotReader&) = delete;
  SnapshotReader& operator=(const SnapshotReader&) = delete;

  // Until a snapshot is open, the request's open_snapshot applies.
  Reply<v1::ReadResponse> Read(v1::ReadRequest request);
  // Returns one page. Without an open snapshot, it lists the current state.
  Reply<v1::KeyspaceResponse> ListKeyspaces(const std::string& after_name);

 private:
  Client& client_;
  CallOptions options_;
  std::string snapshot_;
};

}  // namespace firn::client

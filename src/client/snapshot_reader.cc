// SPDX-License-Identifier: Apache-2.0
#include "client/snapshot_reader.h"

#include <exception>

#include <chrono>

namespace firn::client {

SnapshotReader::~SnapshotReader() {
  constexpr std::chrono::milliseconds kReleaseTimeout{500};
  if (snapshot_.empty()) {
    return;
  }
  v1::ReadRequest request;
  request.add_release_snapshots(snapshot_);
  options_.timeout = kReleaseTimeout;
  try {
    static_cast<void>(Read(std::move(request)));
  } catch (const std::exception&) {
    return;  // As after any failure, the snapshot times out.
  }
}

Reply<v1::ReadResponse> SnapshotReader::Read(v1::ReadRequest request) {
  if (!snapshot_.empty()) {
    request.set_snapshot(snapshot_);
  }
  std::string endpoint;
  Reply<v1::ReadResponse> response = client_.Call(request, options_, &endpoint);
  if (response && !response->snapshot().empty()) {
    snapshot_ = response->snapshot();
    options_.endpoint = endpoint;
  }
  return response;
}

Reply<v1::KeyspaceResponse> SnapshotReader::ListKeyspaces(const std::string& after_name) {
  v1::KeyspaceRequest request;
  request.mutable_list()->set_after_name(after_name);
  request.mutable_list()->set_snapshot(snapshot_);
  return client_.Call(request, options_);
}

}  // namespace firn::client

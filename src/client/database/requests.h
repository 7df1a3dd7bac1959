// SPDX-License-Identifier: Apache-2.0
//
// Encodes the requests of proto/firn/v1/database.proto, and the few others that a Connection sends.
#pragma once

#include <chrono>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "client/calls/sessions.h"
#include "db/remote/connection.h"

namespace firn::client {

// The fields of a request that concern snapshots and holds.
struct LeaseFields {
  std::string_view snapshot{};
  std::uint64_t hold_id = 0;
  std::chrono::milliseconds hold_timeout{0};
  std::span<const std::string> renewals{};
  std::span<const std::string> releases{};
  std::uint64_t released_hold_id = 0;
  bool is_stale = false;  // The member answers without a quorum.
};

std::string EncodeRead(const remote::ReadRequest& request, const LeaseFields& leases);
// Uses only `hold_id` and `releases`.
std::string EncodeCommit(const remote::CommitRequest& request, const LeaseFields& leases);
// Adds an encoded CommitRequest or ReadRequest to an ExchangeRequest.
void AppendToExchange(std::string& request, bool is_commit, std::string_view operation);
// Returns the `scope` of EncodeChanges, which has the fields that stay the same from page to page.
std::string EncodeChangeScope(const remote::ChangePosition& position);
std::string EncodeChanges(std::uint64_t after_revision, std::uint64_t cluster_id,
                          std::string_view scope, std::chrono::milliseconds wait);

std::string EncodeOpenKeyspace(std::string_view name, bool may_create,
                               const KeyspaceOptions& options);
std::string EncodeListKeyspaces(std::string_view after_name);
std::string EncodeDropKeyspace(const remote::KeyspaceId& keyspace);
std::string EncodeKeepChanges(std::chrono::milliseconds at_least);

enum class RequestIdField : std::uint8_t { kCommit = 3, kExchange = 3, kKeyspace = 5 };
std::string WithRequestId(std::string request, RequestIdField field, const RequestTag& tag);

std::string EncodeAuthenticate(std::string_view user, std::string_view password);

}  // namespace firn::client

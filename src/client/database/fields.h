// SPDX-License-Identifier: Apache-2.0
//
// The field numbers that a Connection uses, with a namespace for each message of proto/.
// messages_test.cc compares the results with generated code.
#pragma once

namespace firn::client::fields {

namespace keyspace_id {
inline constexpr unsigned kName = 1, kNumber = 2;
}
namespace key_range {
inline constexpr unsigned kStart = 1, kEnd = 2, kToLastKey = 3;
}
namespace span {
inline constexpr unsigned kKeyspace = 1, kKey = 2, kRange = 3;
}
namespace query {
inline constexpr unsigned kSpan = 1, kLimit = 2, kReverse = 3, kContent = 4;
}
namespace entry {
inline constexpr unsigned kKey = 1, kValue = 2, kExpiresAt = 4;
}
namespace query_result {
inline constexpr unsigned kEntries = 1, kCount = 2, kRest = 3, kBytes = 4;
}
namespace read_point {
inline constexpr unsigned kClusterId = 1, kRevision = 2, kTime = 3;
}
namespace read_set {
inline constexpr unsigned kPoint = 1, kChecks = 2;
}
namespace check {
inline constexpr unsigned kSpan = 1, kCount = 2;
}
namespace hold {
inline constexpr unsigned kId = 1, kSpans = 2, kTimeout = 3;
}
namespace consistency {
inline constexpr unsigned kStale = 2;
}
namespace read_request {
inline constexpr unsigned kQueries = 1, kConsistency = 2, kOpenSnapshot = 3, kSnapshot = 4,
                          kHold = 5, kAllowPartial = 6, kPageBytes = 7, kOmitReadSet = 8,
                          kRenewSnapshots = 9, kReleaseSnapshots = 10, kReleaseHoldId = 11,
                          kChanges = 12;
}
namespace read_response {
inline constexpr unsigned kResults = 1, kPoint = 2, kSnapshot = 4, kSnapshotTimeout = 5,
                          kChanges = 6, kClockMin = 7, kClockMax = 8;
}
namespace mutation {
inline constexpr unsigned kKeyspace = 1, kPut = 2, kDelete = 3, kDeleteRange = 4, kAdd = 5,
                          kAppend = 6, kExpireAfter = 7, kExpiresAt = 8, kNeverExpires = 9;
}
namespace operation {
inline constexpr unsigned kKey = 1, kValue = 2, kDelta = 2, kReturnSum = 3;
}
namespace request_id {
inline constexpr unsigned kSession = 1, kSequence = 2;
}
namespace commit_request {
inline constexpr unsigned kReadSets = 1, kMutations = 2, kHoldId = 5, kReleaseSnapshots = 6;
}
namespace commit_response {
inline constexpr unsigned kRevision = 1, kSums = 2;
}
namespace exchange_request {
inline constexpr unsigned kReads = 1, kCommits = 2;
}
namespace changes_request {
inline constexpr unsigned kAfterRevision = 1, kClusterId = 2, kSpan = 3, kAllKeyspaces = 4,
                          kWait = 6, kAcceptRecent = 7;
}
namespace change {
inline constexpr unsigned kRevision = 1, kMutation = 2, kTime = 3, kEndsCommit = 4,
                          kDropsKeyspace = 5;
}
namespace changes_response {
inline constexpr unsigned kChanges = 1, kRevision = 2, kClusterId = 3, kHasMore = 4;
}
namespace keyspace_options {
inline constexpr unsigned kExpireAfter = 1, kCompression = 2;
}
namespace database_options {
inline constexpr unsigned kKeepChangesAtLeast = 2;
}
namespace keyspace_request {
inline constexpr unsigned kOpen = 1, kList = 2, kDrop = 3, kConfigure = 4;
}
namespace keyspace_open {
inline constexpr unsigned kName = 1, kCreateIfMissing = 2, kOptions = 3;
}
namespace keyspace_list {
inline constexpr unsigned kAfterName = 1;
}
namespace keyspace_info {
inline constexpr unsigned kId = 1, kOptions = 2;
}
namespace keyspace_response {
inline constexpr unsigned kKeyspaces = 1, kHasMore = 2;
}
namespace status_response {
inline constexpr unsigned kClusterId = 1, kNodeId = 2, kTerm = 4, kLeaderId = 5, kMembers = 10,
                          kOriginId = 25;
}
namespace member {
inline constexpr unsigned kNodeId = 1, kClientAddress = 4;
}
namespace authenticate_request {
inline constexpr unsigned kName = 1, kPassword = 2;
}
namespace authenticate_response {
inline constexpr unsigned kToken = 2;
}

}  // namespace firn::client::fields

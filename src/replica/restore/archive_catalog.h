// SPDX-License-Identifier: Apache-2.0
//
// Finds the archives at a URL: one of the library, or one for each member that has archived there.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "archive/format/state_point.h"
#include "firn/object_store.h"
#include "replica/archive/member_archive.h"
#include "replica/state/replica_state.h"

namespace firn {

struct FoundArchive {
  std::string url;                     // For a member, the setting `archive` that leads here.
  std::optional<MemberFolder> member;  // Empty if the URL is the archive itself.
  std::shared_ptr<ObjectStore> store;
  bool is_named = false;  // The user has selected this very member.
};

// `store` is the store at `url`. `from`, unless it is empty, selects a cluster by its id, or a
// member by its folder. kNotFound if there is no such archive.
Result<std::vector<FoundArchive>> FindArchivesIn(const std::shared_ptr<ObjectStore>& store,
                                                 const std::string& url,
                                                 const std::string& from = "");

// Whether this is the empty store with which a new member waits for the cluster's data.
bool IsBeforeJoining(const StatePoint& point);

// Whether a later release has written the member's state, so that this one cannot read it.
bool HasNewerFormat(const StatePoint& point);

// Empty for an archive of the library.
std::optional<ReplicaState> ReplicaStateAt(const StatePoint& point);

// "2026-12-26T11:42:43.120Z (revision 655361, etcd revision 17)"
std::string DescribePoint(const StatePoint& point);

}  // namespace firn

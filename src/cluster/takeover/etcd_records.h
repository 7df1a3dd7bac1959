// SPDX-License-Identifier: Apache-2.0
//
// Checks the records in a database of etcd. They have no checksums, but repeat enough of each other
// to reveal a lost or misplaced one. Errors are kCorruption, without advice.
#pragma once

#include <cstdint>
#include <functional>

#include "cluster/takeover/bolt_file.h"
#include "firn/result.h"

namespace mvccpb {
class KeyValue;
}  // namespace mvccpb

namespace firn::cluster {

// May move from `record`.
using VisitEtcdChange =
    std::function<Result<void>(std::uint64_t revision, bool is_delete, mvccpb::KeyValue& record)>;

// Visits the history in order. Fails if a change after the compacted revision is missing.
Result<void> VisitEtcdChanges(const BoltFile& database, const VisitEtcdChange& visit);

// Reads every page in use, and every record that etcd reads at its start.
Result<void> CheckEtcdRecords(const BoltFile& database);

}  // namespace firn::cluster

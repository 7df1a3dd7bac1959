// SPDX-License-Identifier: Apache-2.0
#include "replica/state/group_reader.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "etcd/command.h"
#include "etcd/rows.h"

namespace firn {
namespace {

// Collects the rows that etcd commands read by name. A range is scanned, which reads ahead.
struct RowNames {
  // A transaction usually compares the key that it then writes.
  void Add(std::string name) {
    if (names.empty() || names.back() != name) {
      names.push_back(std::move(name));
    }
  }

  void operator()(const etcd::Txn& txn) {
    for (const etcd::Compare& compare : txn.compares) {
      if (compare.keys.is_one_key()) {
        if (compare.target == etcd::Compare::Target::kValue) {
          Add(etcd::ValueRowName(compare.keys.key));
        }
        Add(etcd::KeyRowName(compare.keys.key));
      }
    }
    for (const std::vector<etcd::Operation>* branch : {&txn.success, &txn.failure}) {
      for (const etcd::Operation& operation : *branch) {
        std::visit(*this, operation.what);
      }
    }
  }
  void operator()(const etcd::Put& put) {
    Add(etcd::KeyRowName(put.key));
    if (put.lease != 0) {
      Add(etcd::LeaseRowName(put.lease));
    }
  }
  void operator()(const etcd::Delete& deletion) {
    if (deletion.keys.is_one_key()) {
      Add(etcd::KeyRowName(deletion.keys.key));
    }
  }
  void operator()(const etcd::Revoke& revoke) {
    Add(etcd::LeaseRowName(revoke.lease));
    Add(etcd::RenewalRowName(revoke.lease));
  }
  void operator()(const auto&) const {}

  std::vector<std::string> names;
};

}  // namespace

Result<TracedRead> GroupReader::Get(std::string_view name) {
  if (!has_read_disk_) {
    FIRN_TRY_ASSIGN(std::optional<TracedRead> cached,
                    retry_.Run([&] { return engine_.GetInMemory(name); }));
    if (cached) {
      return *std::move(cached);
    }
    has_read_disk_ = true;
    if (commands_.size() > 1) {
      Prefetch();
    }
  }
  return retry_.Run([&] { return engine_.Get(name, {}); });
}

void GroupReader::Prefetch() const {
  RowNames rows;
  for (const Command& command : commands_) {
    if (command.condition.kind != Condition::Kind::kNone) {
      rows.Add(std::string(command.condition.key));
    }
    if (command.kind != Command::Kind::kEtcd) {
      continue;
    }
    if (const Result<etcd::Request> request = etcd::DecodeRequest(command.operations)) {
      std::visit(rows, request->command);
    }
  }
  const std::vector<std::string_view> names(rows.names.begin(), rows.names.end());
  static_cast<void>(engine_.MultiGet(names, {}));
}

}  // namespace firn

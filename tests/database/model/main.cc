// SPDX-License-Identifier: Apache-2.0
//
// model_client LOCATION SEED OPERATIONS: runs the engine's model on a directory or a cluster, with
// keyspaces, merges, transactions and changes. It first deletes what an earlier run has written.
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <iostream>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "database/model/model_follower.h"
#include "database/model/model_transaction.h"
#include "engine/model_run.h"

namespace firn {
namespace {

class ClientRun {
 public:
  ClientRun(Database database, std::uint64_t seed)
      : model_({.seed = seed,
                .keyspaces = kModelKeyspaces.size(),
                .has_merges = true,
                .has_lifetimes = true,
                .is_remote = database.is_remote()}),
        run_(model_, [this](std::span<const ModelWrite> writes) { NoteCommit(writes); }) {
    const std::vector<std::string> leftovers = database.Keyspaces().value();
    for (const std::string& name : leftovers) {
      database.DropKeyspace(name).value();
    }
    database.DeleteRange("", std::nullopt).value();
    run_.Attach(std::move(database));
    for (const std::string_view name : std::span(kModelKeyspaces).subspan(1)) {
      run_.Attach(run_.keyspace(0).Keyspace(name).value());
    }
    follower_.emplace(model_, run_.keyspace(model_.DrawKeyspace()));
  }

  // Prints the first mismatch and returns false, or prints the totals as JSON.
  bool Run(std::uint64_t operations) {
    for (std::uint64_t count = 0; count < operations; ++count) {
      if (count % 1'000 == 0) {
        Fill();
      }
      Step(model_.random.Below(100));
      if (count + 1 == operations || model_.random.OneIn(500)) {
        CompareAll();
      }
      if (model_.has_failed()) {
        std::cerr << "operation " << count << ": " << model_.complaint() << '\n';
        return false;
      }
    }
    const MirrorStatus mirror = run_.keyspace(0).GetMirrorStatus().value_or(MirrorStatus());
    std::cout << R"({"commits": )" << commits_ << R"(, "conflicts": )" << conflicts_
              << R"(, "local_reads": )" << mirror.local_reads << R"(, "remote_reads": )"
              << mirror.remote_reads << "}\n";
    return true;
  }

 private:
  void Step(std::uint64_t draw) {
    if (draw < 35) {
      run_.Step(model_.random.Below(ModelRun::kDraws));
    } else if (draw < 36) {
      run_.Count(model_.DrawKeyspace());
    } else if (draw < 42) {
      Stride();
    } else {
      // The first transaction gets few steps, so it stays open across many commits.
      StepTransaction(transactions_[draw < 48 ? 0 : 1]);
    }
  }

  // Keeps the keyspaces larger than a page, despite range deletes.
  void Fill() {
    std::vector<ModelWrite> writes;
    for (std::size_t slot = 0; slot < model_.slots(); ++slot) {
      if (run_.state()[slot] == 0 && model_.IsUsable(slot) && model_.random.OneIn(2)) {
        writes.push_back(ModelWrite::DrawUpdate(model_, slot));
      }
    }
    run_.Write(writes);
  }

  void Stride() {
    if (!iterator_ || model_.random.OneIn(4)) {
      const bool reverse = model_.random.OneIn(2);
      iterator_ = run_.MakeIterator(model_.DrawKeyspace(), reverse);
    }
    iterator_->Stride();
  }

  void StepTransaction(std::optional<ModelTransaction>& transaction) {
    if (!transaction || model_.random.OneIn(100)) {  // This discards an open one.
      transaction.emplace(model_, run_);
    } else if (!model_.random.OneIn(10)) {
      transaction->Step();
    } else {
      if (const auto edge = transaction->DrawEdge()) {
        run_.Write(model_.random.OneIn(3) ? ModelWrite::At(model_, *edge, ModelWrite::Kind::kDelete)
                                          : ModelWrite::DrawUpdate(model_, *edge));
      }
      ++(transaction->Commit() ? commits_ : conflicts_);
      transaction.reset();
    }
  }

  void NoteCommit(std::span<const ModelWrite> writes) {
    for (std::optional<ModelTransaction>& transaction : transactions_) {
      if (transaction) {
        transaction->NoteOtherCommit(writes);
      }
    }
    follower_->NoteCommit(writes);
  }

  void CompareAll() {
    run_.CompareAll();
    follower_->CatchUp();
  }

  ModelContext model_;
  ModelRun run_;
  std::optional<ModelIterator> iterator_;
  std::array<std::optional<ModelTransaction>, 2> transactions_;
  std::optional<ModelFollower> follower_;
  std::uint64_t commits_ = 0;
  std::uint64_t conflicts_ = 0;
};

}  // namespace
}  // namespace firn

int main(int count, char** arguments) try {
  if (count != 4) {
    std::cerr << "usage: model_client LOCATION SEED OPERATIONS\n";
    return 2;
  }
  firn::Options options;
  options.durability = firn::Durability::kProcess;
  options.keep_changes_for = std::chrono::hours(1);
  firn::ClientRun run(firn::Database::Open(arguments[1], options).value(),
                      std::strtoull(arguments[2], nullptr, 10));
  return run.Run(std::strtoull(arguments[3], nullptr, 10)) ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}

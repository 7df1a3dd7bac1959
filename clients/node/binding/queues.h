// SPDX-License-Identifier: Apache-2.0
//
// The queues of an open database, which its keyspaces and transactions share.
//
// abstract-level promises that a read, an iterator or a snapshot sees no write that is called after
// it. In a directory, each takes a snapshot during its call. On a cluster that would block the
// event loop, so each write waits instead until the earlier reads have fixed the state that they
// see.
//
// A cluster's timeout starts when a call leaves its queue. So the limits on calls in flight let a
// burst of any size succeed.
#pragma once

#include <napi.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "db/async/source.h"
#include "mirror_warnings.h"
#include "work_queue.h"

namespace firn::node {

struct Queues {
  // All work that changes data goes through one of these two.
  Napi::Value AddWrite(Napi::Env env, Work work, WorkQueue* after = nullptr) const {
    return AddWriteTo(*writes, env, std::move(work), after);
  }
  Napi::Value AddWriteTo(WorkQueue& queue, Napi::Env env, Work work, WorkQueue* after,
                         WorkQueue* also_after = nullptr) const {
    work.starts_next_turn |= work.write && Syncs(work.write->durability);
    return queue.Add(env, std::move(work), {gets.get(), opens.get(), after, also_after});
  }
  // Whether a write waits for a sync of a directory's log.
  bool Syncs(std::optional<Durability> durability) const {
    return !is_remote && (durability ? durability == Durability::kDisk : syncs_by_default);
  }
  // The queue is fast in a directory.
  std::shared_ptr<WorkQueue> NewQueue(std::size_t calls_max, JobKind local_threads) const {
    return WorkQueue::New({calls_max, !is_remote, is_remote ? JobKind::kOther : local_threads});
  }
  std::array<WorkQueue*, 5> all_reads() const {
    return {reads.get(), gets.get(), opens.get(), steps.get(), holders_reads.get()};
  }
  bool has_mirror() const { return mirror_warnings != nullptr; }
  // Call it before a read uses any object, because the program may have replaced emitWarning.
  void WarnOfMirror(Napi::Env env) const {
    while (const auto text = has_mirror() ? mirror_warnings->TakeNewest() : std::nullopt) {
      const auto process = env.Global().Get("process").As<Napi::Object>();
      const Napi::Object options = Napi::Object::New(env);
      options.Set("code", "FIRN_MIRROR_FALLBACK");
      process.Get("emitWarning")
          .As<Napi::Function>()
          .Call(process, {Napi::String::New(env, *text), options});
    }
  }

  bool is_remote = false;
  bool syncs_by_default = false;
  std::shared_ptr<MirrorWarnings> mirror_warnings{};  // Null without a mirror.
  // The package has promised that concurrent gets share a call, whatever the server's release.
  std::shared_ptr<async::Source> latest = async::LatestState(async::Gets::kMerged);

  std::shared_ptr<WorkQueue> writes = NewQueue(1, JobKind::kWrite);
  // The reads that block: those of a directory's keys, and the rare ones of a cluster.
  std::shared_ptr<WorkQueue> reads = NewQueue(is_remote ? 16 : 4, JobKind::kRead);
  // These two fix a state of a cluster. The second opens snapshots, iterators and transactions.
  std::shared_ptr<WorkQueue> gets = WorkQueue::New({.calls_max = 4096});
  std::shared_ptr<WorkQueue> opens = WorkQueue::New({.calls_max = 256});
  // The steps of iterators, and on a cluster the reads of snapshots and transactions.
  std::shared_ptr<WorkQueue> steps = is_remote ? WorkQueue::New({.calls_max = 256}) : reads;
  // With a limit, the reads that wait for a cluster's hold could keep its holder from reading.
  std::shared_ptr<WorkQueue> holders_reads = WorkQueue::New({.calls_max = SIZE_MAX});
  // These may take minutes, and must delay no read or write. Waits must not even delay an open.
  std::shared_ptr<WorkQueue> backups = WorkQueue::New({});
  std::shared_ptr<WorkQueue> compactions = WorkQueue::New({.calls_max = 4});
  std::shared_ptr<WorkQueue> waits = WorkQueue::New({.calls_max = 128, .threads = JobKind::kHeld});
  // The reads of the streams that wait for a change. They take no thread, and may never end.
  std::shared_ptr<WorkQueue> watches = WorkQueue::New({.calls_max = SIZE_MAX});
};

}  // namespace firn::node

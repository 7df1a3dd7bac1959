// SPDX-License-Identifier: Apache-2.0
#include "bulk_load.h"

#include <utility>

#include "classes.h"
#include "values.h"

namespace firn::node {

Napi::Function HeldBulkLoad::Define(Napi::Env env) {
  using Self = HeldBulkLoad;
  return DefineClass(
      env, "BulkLoad",
      {InstanceMethod<&Self::Put>("put"), InstanceMethod<&Self::Flush>("flush"),
       InstanceMethod<&Self::Finish>("finish"), InstanceMethod<&Self::Close>("close")});
}

Napi::Object HeldBulkLoad::New(Napi::Env env, const std::shared_ptr<Database>& keyspace,
                               std::shared_ptr<const Queues> queues) {
  const Napi::Object object = Classes::Of(env).bulk_load.New({});
  HeldBulkLoad& held = *Unwrap(object);
  held.keyspace_ = keyspace;
  held.load_ = std::make_shared<Load::element_type>();
  held.queues_ = std::move(queues);
  return object;
}

const HeldBulkLoad::Load& HeldBulkLoad::load() const {
  return CheckOpen(Env(), &load_, "LEVEL_DATABASE_NOT_OPEN");
}

void HeldBulkLoad::Put(const Napi::CallbackInfo& info) {  // key, value, time of expiry
  rows_.push_back({BytesOf(info[0]), BytesOf(info[1]), DurationOf(info[2])});
}

Napi::Value HeldBulkLoad::Flush(const Napi::CallbackInfo& /*info*/) {
  using Time = std::chrono::system_clock::time_point;
  auto flush = [load = load(), keyspace = std::exchange(keyspace_, {}),
                rows = std::exchange(rows_, {})] {
    Result<BulkLoad>& begun = keyspace ? load->emplace(keyspace->BeginBulkLoad()) : **load;
    Result<void> status = begun ? Result<void>() : begun.error();
    for (auto row = rows.begin(); status && row != rows.end(); ++row) {
      const auto expires = row->expires;
      status = expires ? begun->Put(row->key, row->value, Time(*expires))
                       : begun->Put(row->key, row->value);
    }
    return status;
  };
  // A write that ran after the load had begun could win against it.
  return queue_->Add(Env(), {.run = std::move(flush)}, {queues_->writes.get()});
}

// Call it once the last flush has resolved.
Napi::Value HeldBulkLoad::Finish(const Napi::CallbackInfo& /*info*/) {
  auto finish = [load = load()] {
    Result<BulkLoad> begun = std::move(**load);
    return begun ? begun->Finish() : begun.error();
  };
  load_ = nullptr;
  return queues_->AddWrite(Env(), {.run = std::move(finish), .is_slow = true}, queue_.get());
}

// Deletes the tables of an unfinished load.
Napi::Value HeldBulkLoad::Close(const Napi::CallbackInfo& /*info*/) {
  return queue_->AddBlocking(Env(), [load = std::exchange(load_, {})]() mutable {
    load = nullptr;
    return Result<void>();
  });
}

}  // namespace firn::node

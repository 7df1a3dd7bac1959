// SPDX-License-Identifier: Apache-2.0
#include "changes.h"

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "classes.h"
#include "values.h"

namespace firn::node {
namespace {

const char* TypeOf(BatchEntry::Kind kind) {
  switch (kind) {
    case BatchEntry::Kind::kPut: return "put";
    case BatchEntry::Kind::kDelete: return "del";
    case BatchEntry::Kind::kDeleteRange: return "clear";
    case BatchEntry::Kind::kAdd: return "add";
    case BatchEntry::Kind::kAppend: return "append";
    case BatchEntry::Kind::kMerge: break;
  }
  return "merge";
}

Napi::Value ObjectOf(Napi::Env env, const CopiedChange& change) {
  const Napi::Object object = Napi::Object::New(env);
  object.Set("sequence", NumberOf(env, change.sequence));
  object.Set("endsBatch", change.ends_batch);
  object.Set("type", TypeOf(change.kind));
  object.Set("keyspace", ValueOf(env, change.keyspace, false));
  object.Set("key", ValueOf(env, change.key, false));
  object.Set("value", ValueOf(env, change.value, false));
  object.Set("upper", ValueConverter(false)(env, change.upper));
  object.Set("expires", DateOf(env, change.expires));
  object.Set("writeTime", DateOf(env, change.write_time));
  return object;
}

Napi::Value PageOf(Napi::Env env, const async::ChangeBatch& batch) {
  const Napi::Object page = Napi::Object::New(env);
  page.Set("changes", ArrayOf(env, batch.changes, ObjectOf));
  page.Set("sequence", NumberOf(env, batch.sequence));
  page.Set("isLast", batch.is_last);
  return page;
}

ChangeOptions ChangeOptionsOf(const Napi::Object& given) {
  ChangeOptions options;
  if (const Napi::Value prefix = given.Get("prefix"); !prefix.IsUndefined()) {
    options.prefix = BytesOf(prefix);
  }
  if (given.Get("waits").ToBoolean()) {
    options.wait = std::chrono::milliseconds::max();
  }
  return options;
}

}  // namespace

Napi::Function HeldChanges::Define(Napi::Env env) {
  using Self = HeldChanges;
  return DefineClass(
      env, "Changes",
      {InstanceMethod<&Self::Next>("next"), InstanceMethod<&Self::EndWait>("endWait"),
       InstanceMethod<&Self::Close>("close")});
}

Napi::Object HeldChanges::New(const Napi::CallbackInfo& info, async::Handle keyspace,
                              const Queues& queues) {
  std::uint64_t sequence = 0;
  ReadCount(info[0], sequence);
  std::optional<ChangeOptions> options;
  if (info[1].IsObject()) {
    options = ChangeOptionsOf(info[1].As<Napi::Object>());
  }
  const Napi::Object object = Classes::Of(info.Env()).changes.New({});
  HeldChanges& held = *Unwrap(object);
  held.waits_ = options && options->wait.count() > 0;
  held.queue_ = held.waits_ ? queues.watches : queues.reads;
  held.cursor_ =
      std::make_shared<async::ChangeCursor>(std::move(keyspace), sequence, std::move(options));
  return object;
}

Napi::Value HeldChanges::Next(const Napi::CallbackInfo& /*info*/) {
  return queue_->AddWithValue(
      Env(), async::ChangeCursor::Read(CheckOpen(Env(), &cursor_, "LEVEL_DATABASE_NOT_OPEN")),
      PageOf);
}

void HeldChanges::EndWait(const Napi::CallbackInfo& /*info*/) {
  if (cursor_ != nullptr) {
    cursor_->EndWait();
  }
}

// A pending read that does not wait still succeeds, like any other read before a database's close.
void HeldChanges::Close(const Napi::CallbackInfo& /*info*/) {
  if (cursor_ != nullptr && waits_) {
    cursor_->Close();
  }
  cursor_ = nullptr;
}

}  // namespace firn::node

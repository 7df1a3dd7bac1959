// SPDX-License-Identifier: Apache-2.0
#include "archive.h"

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "open_store.h"
#include "options.h"
#include "values.h"
#include "work_queue.h"

namespace firn::node {
namespace {

using Store = std::shared_ptr<ObjectStore>;

// Runs `work` on the store that the first argument names. The last has the options.
template <typename Work, typename Convert>
Napi::Value WithStore(const Napi::CallbackInfo& info, Work work, Convert convert) {
  return WorkQueue::New({})->AddWithValue(
      info.Env(),
      [address = StoreAddressOf(info[0], info[info.Length() - 1].As<Napi::Object>()),
       work = std::move(work)] {
        const Result<Store> store = OpenStore(address);
        return store ? work(*store) : store.error();
      },
      std::move(convert));
}

void SetCount(const Napi::Object& object, const char* name, std::uint64_t count) {
  object.Set(name, static_cast<double>(count));
}

Napi::Value PointOf(Napi::Env env, const ArchivePoint& point) {
  const Napi::Object object = Napi::Object::New(env);
  object.Set("time",
             Napi::Date::New(env, static_cast<double>(point.time.time_since_epoch().count())));
  SetCount(object, "sequence", point.sequence);
  return object;
}

Napi::Value SpanOf(Napi::Env env, const ArchiveSpan& span) {
  const Napi::Object object = Napi::Object::New(env);
  object.Set("first", PointOf(env, span.first));
  object.Set("last", PointOf(env, span.last));
  object.Set("cause", span.cause);
  return object;
}

// Resolves to a handle for TakeStore.
Napi::Value NewStoreHandle(const Napi::CallbackInfo& info) {  // URL, options
  return WithStore(
      info, [](const Store& store) { return Result<Store>(store); },
      [](Napi::Env env, Store& store) {
        return Napi::External<Store>::New(env, std::make_unique<Store>(std::move(store)).release(),
                                          [](Napi::Env, Store* held) { delete held; });
      });
}

Napi::Value ListSpans(const Napi::CallbackInfo& info) {  // URL, options
  return WithStore(info, &ListArchive, [](Napi::Env env, const std::vector<ArchiveSpan>& spans) {
    return ArrayOf(env, spans, SpanOf);
  });
}

Napi::Value VerifyObjects(const Napi::CallbackInfo& info) {  // URL, options
  return WithStore(info, &VerifyArchive, [](Napi::Env env, const ArchiveReport& report) {
    const Napi::Object object = Napi::Object::New(env);
    SetCount(object, "objects", report.objects);
    SetCount(object, "bytes", report.bytes);
    object.Set("damage", ArrayOf(env, report.damage,
                                 [](Napi::Env, const Error& error) { return error.context; }));
    return object;
  });
}

Napi::Value RestoreMoment(const Napi::CallbackInfo& info) {  // URL, directory, moment, options
  return WithStore(
      info,
      [directory = BytesOf(info[1]), moment = MomentOf(info[2].As<Napi::Object>()),
       options = OpenOptionsOf(info[3].As<Napi::Object>())](const Store& store) {
        return options.RestoreArchive(store, directory, moment);
      },
      PointOf);
}

Napi::Value RotateKey(const Napi::CallbackInfo& info) {  // URL, old key, new key, keeps the old one
  return WorkQueue::New({})->AddBlocking(
      info.Env(), [from = StoreAddressOf(info[0], info[1].As<Napi::Object>()),
                   to = StoreAddressOf(info[0], info[2].As<Napi::Object>()),
                   old = info[3].ToBoolean() ? OldKey::kKeep : OldKey::kRevoke] {
        return RotateStoreKey(from, to, old);
      });
}

}  // namespace

std::shared_ptr<ObjectStore> TakeStore(const Napi::Value& handle) {
  return handle.IsExternal() ? std::move(*handle.As<Napi::External<Store>>().Data()) : nullptr;
}

Moment MomentOf(const Napi::Object& given) {
  Moment moment;
  if (const Napi::Value time = given.Get("time"); time.IsNumber()) {
    moment.time = ArchiveTime(std::chrono::milliseconds(time.ToNumber().Int64Value()));
  }
  if (const Napi::Value sequence = given.Get("sequence"); sequence.IsNumber()) {
    ReadCount(sequence, moment.sequence.emplace());
  }
  return moment;
}

Napi::Object ReportOf(Napi::Env env, const ArchiveStatus& status) {
  const Napi::Object report = Napi::Object::New(env);
  report.Set("lag", static_cast<double>(status.lag.count()));
  report.Set("isStopped", status.is_stopped);
  SetCount(report, "archivedSequence", status.archived_sequence);
  SetCount(report, "gaps", status.gaps);
  SetCount(report, "backlogBytes", status.backlog_bytes);
  SetCount(report, "localBytes", status.local_bytes);
  SetCount(report, "coldBytes", status.cold_bytes);
  SetCount(report, "readRequests", status.read_requests);
  SetCount(report, "writeRequests", status.write_requests);
  SetCount(report, "bytesDownloaded", status.bytes_downloaded);
  SetCount(report, "bytesUploaded", status.bytes_uploaded);
  if (status.error) {
    report.Set("error", ErrorOf(env, *status.error).Value());
  }
  return report;
}

void DefineArchive(Napi::Env env, Napi::Object& exports) {
  exports.Set("openStore", Napi::Function::New(env, NewStoreHandle));
  exports.Set("listArchive", Napi::Function::New(env, ListSpans));
  exports.Set("verifyArchive", Napi::Function::New(env, VerifyObjects));
  exports.Set("rotateArchiveKey", Napi::Function::New(env, RotateKey));
  exports.Set("restoreArchive", Napi::Function::New(env, RestoreMoment));
}

}  // namespace firn::node

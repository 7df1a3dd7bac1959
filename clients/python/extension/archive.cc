// SPDX-License-Identifier: Apache-2.0
//
// The archive's status and history, and restores from it (firn/archive.h). Archives are named by
// their URL or directory.
#include "firn/archive.h"

#include <chrono>
#include <cmath>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "archive/exact_archive.h"
#include "database.h"
#include "open_store.h"
#include "options.h"

namespace firn::python {
namespace {

using py::literals::operator""_a;
using Store = std::shared_ptr<ObjectStore>;

// Runs `work`, which must own everything it uses, on the store.
template <typename Work>
auto WithStore(const StoreAddress& address, Work work) {
  return Interruptible([address, work = std::move(work)] {
    const Result<Store> store = OpenStore(address);
    return store ? work(*store) : store.error();
  });
}

// For a function without other options.
StoreAddress OnlyStoreAddress(const py::object& archive, const py::kwargs& arguments) {
  StoreAddress address = TakeStoreAddress(archive, arguments);
  if (!arguments.empty()) {
    throw py::type_error("unknown option '" + arguments.begin()->first.cast<std::string>() + "'");
  }
  return address;
}

// Accepts a datetime, or seconds since 1970.
ClockTick TimeOf(const py::object& time) {
  constexpr double kSecondsMax = 1e12;
  const py::object given = py::hasattr(time, "timestamp") ? Call(time.attr("timestamp")) : time;
  if (!py::isinstance<py::float_>(given) && !py::isinstance<py::int_>(given)) {
    throw py::type_error("time must be a datetime or seconds since 1970, not " +
                         py::repr(time).cast<std::string>());
  }
  const auto seconds = given.cast<double>();
  if (!(std::abs(seconds) < kSecondsMax)) {
    throw py::value_error("time is out of range: it counts seconds since 1970");
  }
  // A double may fall just short of the microsecond that it stands for.
  return ClockTick::Of(StampTime(std::llround(std::floor(seconds * 1e6 + 0.25))));
}

ExactMoment MomentOf(const py::object& time, std::optional<std::uint64_t> sequence) {
  return {.time = time.is_none() ? std::nullopt : std::optional(TimeOf(time)),
          .sequence = sequence};
}

py::dict ReportOf(const ExactPoint& point) {
  const py::module_ datetime = py::module_::import("datetime");
  const double seconds = std::chrono::duration<double>(point.time).count();
  return py::dict("time"_a = Call(datetime.attr("datetime").attr("fromtimestamp"), seconds,
                                  datetime.attr("timezone").attr("utc")),
                  "sequence"_a = point.sequence);
}

py::dict GetArchiveStatus(const Database& self) {
  const ArchiveStatus status =
      self.Do([](firn::Database& database) { return database.GetArchiveStatus(); });
  return py::dict(
      "lag"_a = std::chrono::duration<double>(status.lag).count(),
      "archived_sequence"_a = status.archived_sequence, "error"_a = TextOrNone(status.error),
      "is_stopped"_a = status.is_stopped, "gaps"_a = status.gaps,
      "backlog_bytes"_a = status.backlog_bytes, "local_bytes"_a = status.local_bytes,
      "cold_bytes"_a = status.cold_bytes, "read_requests"_a = status.read_requests,
      "write_requests"_a = status.write_requests, "bytes_downloaded"_a = status.bytes_downloaded,
      "bytes_uploaded"_a = status.bytes_uploaded);
}

void SyncArchive(const Database& self, const py::object& timeout) {
  self.DoInterruptibly([limit = DurationOf(timeout)](firn::Database& database) {
    return database.SyncArchive(limit);
  });
}

py::list ListSpans(const py::object& archive, const py::kwargs& arguments) {
  py::list spans;
  for (const ExactSpan& span : WithStore(OnlyStoreAddress(archive, arguments), &ListExactSpans)) {
    spans.append(py::dict("first"_a = ReportOf(span.first), "last"_a = ReportOf(span.last),
                          "cause"_a = span.cause));
  }
  return spans;
}

py::dict VerifyObjects(const py::object& archive, const py::kwargs& arguments) {
  const ArchiveReport report = WithStore(OnlyStoreAddress(archive, arguments), &VerifyArchive);
  py::list damage;
  for (const Error& error : report.damage) {
    damage.append(TextOrNone(error));
  }
  return py::dict("objects"_a = report.objects, "bytes"_a = report.bytes, "damage"_a = damage);
}

void RotateKey(const py::object& archive, const py::object& keep_old_key,
               const py::kwargs& arguments) {
  const StoreAddress to = TakeStoreAddress(archive, arguments, "new_key");
  const StoreAddress from = OnlyStoreAddress(archive, arguments);
  if (!from.has_key() || !to.has_key()) {
    throw py::type_error(
        "rotate_archive_key needs archive_key or archive_key_file, and new_key or new_key_file");
  }
  const OldKey old = py::bool_(keep_old_key) ? OldKey::kKeep : OldKey::kRevoke;
  Interruptible([=] { return RotateStoreKey(from, to, old); });
}

py::dict RestoreMoment(const py::object& archive, const py::object& directory,
                       const py::object& time, std::optional<std::uint64_t> sequence,
                       const py::kwargs& arguments) {
  const std::string path = PathOf(directory);
  const ExactMoment moment = MomentOf(time, sequence);
  const StoreAddress address = TakeStoreAddress(archive, arguments);
  const OpenOptions options = OpenOptionsOf(arguments);
  return ReportOf(WithStore(address, [=](const Store& store) {
    return RestoreExactMoment(options, store, path, moment);
  }));
}

std::unique_ptr<Database> OpenMoment(const py::object& archive, const py::object& scratch_directory,
                                     const py::object& time, std::optional<std::uint64_t> sequence,
                                     const py::kwargs& arguments) {
  const std::string path = PathOf(scratch_directory);
  const ExactMoment moment = MomentOf(time, sequence);
  const StoreAddress address = TakeStoreAddress(archive, arguments);
  const OpenOptions options = OpenOptionsOf(arguments);
  firn::Database opened = WithStore(
      address, [=](const Store& store) { return OpenExactMoment(options, store, moment, path); });
  return Database::Adopt(OpenDatabase(std::move(opened)), path);
}

std::unique_ptr<Database> OpenFollowing(const py::object& archive,
                                        const py::object& cache_directory,
                                        const py::kwargs& arguments) {
  const StoreAddress address = TakeStoreAddress(archive, arguments);
  OpenOptions options =
      OpenOptionsOf(arguments, {OptionScope::kReader, OptionScope::kArchiveReader});
  if (!cache_directory.is_none()) {
    options.Set("cache_directory", PathOf(cache_directory));
  }
  firn::Reader reader =
      WithStore(address, [=](const Store& store) { return options.OpenArchiveReader(store); });
  return Database::Adopt(OpenDatabase::Of(std::move(reader)), PathOf(archive));
}

}  // namespace

void DefineArchive(py::module_& module, DatabaseClass& database) {
  constexpr int kSyncSeconds = 60;
  database.def("archive_status", &GetArchiveStatus)
      .def("sync_archive", &SyncArchive, py::arg("timeout") = kSyncSeconds);
  module.def("list_archive", &ListSpans, py::arg("archive"))
      .def("verify_archive", &VerifyObjects, py::arg("archive"))
      .def("rotate_archive_key", &RotateKey, py::arg("archive"), py::kw_only(),
           py::arg("keep_old_key") = false)
      .def("restore_archive", &RestoreMoment, py::arg("archive"), py::arg("directory"),
           py::kw_only(), py::arg("time") = py::none(), py::arg("sequence") = py::none())
      .def("open_archive_reader", &OpenFollowing, py::arg("archive"), py::kw_only(),
           py::arg("cache_directory") = py::none())
      .def("open_archive_at", &OpenMoment, py::arg("archive"), py::arg("scratch_directory"),
           py::kw_only(), py::arg("time") = py::none(), py::arg("sequence") = py::none());
}

}  // namespace firn::python

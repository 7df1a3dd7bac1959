// SPDX-License-Identifier: Apache-2.0
#include "database.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "db/backup.h"
#include "env/url.h"
#include "firn/statistics.h"
#include "gil.h"
#include "lifetime.h"
#include "mirror_get.h"
#include "open_request.h"
#include "options.h"
#include "values.h"

namespace firn::python {
namespace {

// Before the copy is made, because the program may have made warnings errors.
void WarnOfPlaintext(const Database& self, const char* copy) {
  if (self.is_remote()) {
    return;
  }
  const auto plaintext = self.DoInterruptibly([copy](firn::Database& database) {
    return Result<std::optional<std::string>>(WarningForCopy(database, copy));
  });
  if (plaintext) {
    Warn(plaintext->c_str());
  }
}

using py::literals::operator""_a;

// Removes the credentials and the parameters from a cluster's URL.
std::string WithoutSecrets(const std::string& location) {
  const std::optional<UrlParts> url = SplitAtScheme(location);
  if (!url || !url->scheme.starts_with("firn")) {
    return location;
  }
  // If a password has a '?' or a token an '@', nothing remains.
  const std::size_t at = url->rest.rfind('@');
  std::string_view hosts = url->rest.substr(0, url->rest.find('?'));
  hosts.remove_prefix(at == std::string_view::npos ? 0 : std::min(at + 1, hosts.size()));
  return url->scheme + "://" + std::string(hosts);
}

// Atomically deletes a key and returns its value, or nullopt if it does not exist.
std::optional<std::string> GetAndDelete(const Database& self, std::string_view key) {
  std::optional<std::string> taken;
  self.Do([&](firn::Database& database) {
    return database.Transact([&](Transaction& transaction) -> Result<void> {
      auto found = transaction.Get(key);
      if (!found) {
        return std::move(found).error();
      }
      taken = *std::move(found);
      if (taken) {
        transaction.Delete(key);
      }
      return {};
    });
  });
  return taken;
}

py::bytes Pop(const Database& self, const Text& key) {
  const std::optional<std::string> taken = GetAndDelete(self, key);
  if (!taken) {
    ThrowKeyError(key);
  }
  return BytesOf(*taken);
}

py::object PopOr(const Database& self, const Text& key, py::object fallback) {
  const std::optional<std::string> taken = GetAndDelete(self, key);
  return taken ? py::object(BytesOf(*taken)) : std::move(fallback);
}

py::tuple PopItem(const Database& self) {
  while (const std::optional<std::string> key = self.FirstKey()) {
    if (const auto taken = GetAndDelete(self, *key)) {
      return py::make_tuple(BytesOf(*key), BytesOf(*taken));
    }
  }
  ThrowKeyError("the database is empty");
}

py::bytes SetDefault(const Database& self, const Text& key, const Text& fallback) {
  std::string value;
  self.Do([&](firn::Database& database) {
    return database.Transact([&](Transaction& transaction) -> Result<void> {
      auto found = transaction.Get(key);
      if (!found) {
        return std::move(found).error();
      }
      if (!*found) {
        transaction.Put(key, fallback);
      }
      value = (*found).value_or(std::string(fallback.view));
      return {};
    });
  });
  return BytesOf(value);
}

// Like MutableMapping.update, but atomic.
void Update(const Database& self, const py::args& arguments, const py::kwargs& named) {
  const WriteBatch batch = BatchOfUpdate(self, arguments, named);
  self.Do([&](firn::Database& database) { return database.Write(batch); });
}

// Reports use the field names of firn/statistics.h.
constexpr std::pair<const char*, std::uint64_t Statistics::*> kCounters[] = {
    {"writes", &Statistics::writes},
    {"user_bytes", &Statistics::user_bytes},
    {"wal_bytes", &Statistics::wal_bytes},
    {"wal_syncs", &Statistics::wal_syncs},
    {"memtable_bytes", &Statistics::memtable_bytes},
    {"write_delays", &Statistics::write_delays},
    {"flushes", &Statistics::flushes},
    {"flush_bytes_written", &Statistics::flush_bytes_written},
    {"compactions", &Statistics::compactions},
    {"compactions_pending", &Statistics::compactions_pending},
    {"compaction_bytes_read", &Statistics::compaction_bytes_read},
    {"compaction_bytes_written", &Statistics::compaction_bytes_written},
    {"compaction_entries_dropped", &Statistics::compaction_entries_dropped},
    {"gets", &Statistics::gets},
    {"gets_found", &Statistics::gets_found},
    {"memtable_hits", &Statistics::memtable_hits},
    {"filter_checks", &Statistics::filter_checks},
    {"filter_useful", &Statistics::filter_useful},
    {"filter_false_positives", &Statistics::filter_false_positives},
    {"blocks_consulted", &Statistics::blocks_consulted},
    {"cache_hits", &Statistics::cache_hits},
    {"cache_misses", &Statistics::cache_misses},
    {"cache_bytes", &Statistics::cache_bytes},
    {"table_bytes_read", &Statistics::table_bytes_read},
    {"damaged_tables", &Statistics::damaged_tables},
    {"tables_to_delete", &Statistics::tables_to_delete},
};
// In seconds.
constexpr std::pair<const char*, std::chrono::nanoseconds Statistics::*> kDurations[] = {
    {"delay_memtables", &Statistics::delay_memtables},
    {"delay_level0", &Statistics::delay_level0},
    {"delay_debt", &Statistics::delay_debt},
};

py::dict ReportOf(const Statistics& statistics) {
  py::dict report;
  for (const auto& [name, member] : kCounters) {
    report[name] = statistics.*member;
  }
  for (const auto& [name, member] : kDurations) {
    report[name] = std::chrono::duration<double>(statistics.*member).count();
  }
  return report;
}

py::dict ReportOf(const ScrubStatus& status) {
  return py::dict("passes"_a = status.passes, "bytes_read"_a = status.bytes_read,
                  "damage"_a = TextOrNone(status.damage));
}

py::list ReportOf(const std::vector<BlobFileInfo>& files) {
  py::list report;
  for (const BlobFileInfo& file : files) {
    report.append(py::dict("name"_a = file.name, "size_bytes"_a = file.size_bytes,
                           "garbage_bytes"_a = file.garbage_bytes));
  }
  return report;
}

py::list ReportOf(const std::vector<LevelInfo>& levels) {
  py::list report;
  for (const LevelInfo& level : levels) {
    py::list tables;
    for (const TableInfo& table : level.tables) {
      tables.append(py::dict("name"_a = table.name, "size_bytes"_a = table.size_bytes,
                             "entries"_a = table.entries, "min_key"_a = BytesOf(table.min_key),
                             "max_key"_a = BytesOf(table.max_key)));
    }
    report.append(py::dict("level"_a = level.level, "tables"_a = tables,
                           "total_bytes"_a = level.total_bytes, "max_bytes"_a = level.max_bytes,
                           "sorted"_a = level.sorted));
  }
  return report;
}

py::object GetMirrorStatus(const Database& self) {
  const std::optional<MirrorStatus> status = (*self.held()->UseToDerive())->GetMirrorStatus();
  if (!status) {
    return py::none();
  }
  return py::dict("state"_a = Name(status->state), "sequence"_a = status->sequence,
                  "lag"_a = std::chrono::duration<double>(status->lag).count(),
                  "memory_bytes"_a = status->memory_bytes, "local_reads"_a = status->local_reads,
                  "remote_reads"_a = status->remote_reads, "copies"_a = status->copies,
                  "error"_a = TextOrNone(status->error));
}

// On a cluster, C++ returns these reports empty.
template <typename Report>
void DefineReport(DatabaseClass& type, const char* name, Report (firn::Database::*get)() const) {
  type.def(name, [name, get](const Database& self) {
    const std::shared_ptr<OpenDatabase> database = self.held()->Use();
    if (self.is_remote()) {
      throw Failure({ErrorCode::kUnsupported,
                     std::string(name) + " is not supported on a cluster: each member has its own "
                                         "files, so see its status page or its metrics"});
    }
    return ReportOf((**database.*get)());
  });
}

// A conversion of the operand would cut off the fraction of a Decimal.
template <typename Operand, typename Write>
void DefineExpiringWrite(DatabaseClass& type, const char* name, Write write,
                         const char* operand_name) {
  type.def(
      name,
      [write](const Database& self, const Text& key, const Operand& operand,
              const py::object& durability, const py::object& expire_after) {
        const WriteOptions options = WriteOptionsOf(durability, expire_after);
        self.Do([&](firn::Database& database) { return (database.*write)(key, operand, options); });
      },
      py::arg("key"), py::arg(operand_name).noconvert(), py::kw_only(),
      py::arg("durability") = py::none(), py::arg("expire_after") = py::none());
}

void DefineWrites(DatabaseClass& type) {
  type.def("__setitem__",
           [](const Database& self, const Text& key, const Text& value) {
             self.Do([&](firn::Database& database) { return database.Put(key, value); });
           })
      .def("__delitem__", [](const Database& self, const Text& key) {
        if (!GetAndDelete(self, key)) {
          ThrowKeyError(key);
        }
      });
  DefineExpiringWrite<Text>(type, "put", &firn::Database::Put, "value");
  DefineExpiringWrite<std::int64_t>(type, "add", &firn::Database::Add, "number");
  DefineExpiringWrite<Text>(type, "append", &firn::Database::Append, "bytes");
  type.def(
      "increment",
      [](const Database& self, const Text& key, std::int64_t number, const py::object& durability,
         const py::object& expire_after) {
        const WriteOptions options = WriteOptionsOf(durability, expire_after);
        return self.Do(
            [&](firn::Database& database) { return database.Increment(key, number, options); });
      },
      py::arg("key"), py::arg("number").noconvert() = 1, py::kw_only(),
      py::arg("durability") = py::none(), py::arg("expire_after") = py::none());
  const auto define = [&type](const char* name, auto write, const auto&... arguments) {
    type.def(name, write, arguments..., py::kw_only(), py::arg("durability") = py::none());
  };
  define(
      "delete",
      [](const Database& self, const Text& key, const py::object& durability) {
        const WriteOptions options = WriteOptionsOf(durability);
        self.Do([&](firn::Database& database) { return database.Delete(key, options); });
      },
      py::arg("key"));
  define(
      "delete_range",
      [](const Database& self, const Text& lower, const std::optional<Text>& upper,
         const py::object& durability) {
        const WriteOptions options = WriteOptionsOf(durability);
        self.Do([&](firn::Database& database) {
          return database.DeleteRange(lower, ViewOf(upper), options);
        });
      },
      py::arg("lower"), py::arg("upper"));
  type.def(
      "settle",
      [](const Database& self, const std::string& write_id) {
        return Name(self.Do([&](firn::Database& database) { return database.Settle(write_id); }));
      },
      py::arg("write_id"));
}

void DefineMaintenance(DatabaseClass& type) {
  DefineReport(type, "levels", &firn::Database::Levels);
  DefineReport(type, "blob_files", &firn::Database::BlobFiles);
  DefineReport(type, "statistics", &firn::Database::GetStatistics);
  DefineReport(type, "scrub_status", &firn::Database::GetScrubStatus);
  type.def("mirror_status", &GetMirrorStatus);
  type.def("flush",
           [](const Database& self) {
             self.DoInterruptibly([](firn::Database& database) { return database.Flush(); });
           })
      .def("sync",
           [](const Database& self) {
             self.DoInterruptibly([](firn::Database& database) { return database.Sync(); });
           })
      .def(
          "compact_range",
          [](const Database& self, const Text& lower, const std::optional<Text>& upper) {
            self.DoInterruptibly(
                [from = std::string(lower.view), to = std::optional<std::string>(ViewOf(upper))](
                    firn::Database& database) { return database.CompactRange(from, to); });
          },
          py::arg("lower") = "", py::arg("upper") = py::none())
      .def(
          "checkpoint",
          [](const Database& self, const py::object& directory) {
            const std::string path = PathOf(directory);
            WarnOfPlaintext(self, "the checkpoint");
            self.DoInterruptibly(
                [path](firn::Database& database) { return database.Checkpoint(path); });
          },
          py::arg("directory"))
      .def(
          "backup",
          [](const Database& self, const py::object& folder) {
            const std::string path = PathOf(folder);
            // Any other folder refuses plaintext.
            if (std::error_code ignored; std::filesystem::exists(path + "/PLAINTEXT", ignored)) {
              WarnOfPlaintext(self, "the backup");
            }
            const BackupInfo backup = self.DoInterruptibly(
                [path](firn::Database& database) { return database.Backup(path); });
            return Call(py::module_::import("os").attr("fsdecode"), BytesOf(backup.directory));
          },
          py::arg("folder"))
      .def(
          "verify",
          [](const Database& self) {
            return self.DoInterruptibly([](firn::Database& database) { return database.Verify(); });
          })
      .def(
          "estimate",
          [](const Database& self, const Text& lower, const std::optional<Text>& upper) {
            return ReportOfEstimate(self.Do(
                [&](firn::Database& database) { return database.Estimate(lower, ViewOf(upper)); }));
          },
          py::arg("lower") = "", py::arg("upper") = py::none())
      .def("set_scrub",
           [](const Database& self, const py::kwargs& given) {
             const ScrubOptions options = ScrubOptionsOf(given);
             self.Do([&](firn::Database& database) { return database.SetScrub(options); });
           })
      .def("set_options", [](const Database& self, const py::kwargs& changed) {
        const MutableOptions options = MutableOptionsOf(changed);
        self.Do([&](firn::Database& database) { return database.SetOptions(options); });
      });
}

void DefineKeyspaces(DatabaseClass& type) {
  type.def(
          "keyspace",
          [](const Database& self, const py::object& name, const py::kwargs& arguments) {
            const KeyspaceOptions options = KeyspaceOptionsOf(arguments);
            return self.Keyspace(BytesOfName(name), arguments.empty() ? nullptr : &options);
          },
          py::arg("name"))
      .def("keyspaces",
           [](const Database& self) {
             return NamesOf(self.Do([](firn::Database& database) { return database.Keyspaces(); }));
           })
      .def(
          "drop_keyspace",
          [](const Database& self, const py::object& name) {
            const std::string bytes = BytesOfName(name);
            self.Do([&](firn::Database& database) { return database.DropKeyspace(bytes); });
          },
          py::arg("name"));
}

// firn.aio closes a dropped handle on its event loop, which may have stopped before it was done.
void FinishDroppedHandles(const std::string& path) {
  const py::object driver =
      py::handle(PyImport_GetModuleDict()).attr("get")("firn.aio._driver", py::none());
  if (py::hasattr(driver, "finish_dropped")) {  // Another thread may still be importing it.
    driver.attr("finish_dropped")(BytesOf(path));
  }
}

}  // namespace

WriteBatch BatchOfUpdate(const Database& self, const py::args& arguments, const py::kwargs& named) {
  if (arguments.size() > 1) {
    throw py::type_error("update takes one mapping, or one iterable of pairs");
  }
  WriteBatch batch;
  batch.For(**self.held()->Use());
  const auto put = [&batch](const py::handle& key, const py::handle& value) {
    const Text key_text = TextOf(key);
    batch.Put(key_text, TextOf(value));
  };
  const auto put_all = [&put](const py::handle& entries) {
    if (py::hasattr(entries, "keys") && !py::isinstance<Reader>(entries)) {
      ForEach(Call(entries.attr("keys")), [&](const py::object& key) {
        put(key, CallPython(PyObject_GetItem, entries.ptr(), key.ptr()));
      });
      return;
    }
    const py::object pairs = py::isinstance<Reader>(entries)
                                 ? entries.attr("scan")()
                                 : py::reinterpret_borrow<py::object>(entries);
    ForEach(pairs, [&](const py::object& entry) {
      const py::object pair = CallPython(PySequence_Tuple, entry.ptr());
      if (py::len(pair) != 2) {
        throw py::value_error("update takes (key, value) pairs, not " +
                              py::repr(entry).cast<std::string>());
      }
      put(pair[py::int_(0)], pair[py::int_(1)]);
    });
  };
  if (!arguments.empty()) {
    put_all(arguments[0]);
  }
  for (const auto& [name, value] : named) {
    put(name, value);
  }
  return batch;
}

py::dict ReportOfEstimate(const RangeEstimate& estimate) {
  return py::dict("bytes"_a = estimate.bytes, "entries"_a = estimate.entries);
}

py::list NamesOf(const std::vector<std::string>& keyspaces) {
  py::list names;
  for (const std::string& name : keyspaces) {
    names.append(NameOf(name));
  }
  return names;
}

std::unique_ptr<Database> Database::Open(const py::object& directory, const py::object& archive,
                                         const py::kwargs& arguments) {
  const OpenRequest request(directory, archive, arguments);
  if (request.is_cluster()) {
    std::unique_ptr<Database> database =
        Adopt(OpenDatabase(Value(WithoutGil([&] { return request.Open(); }))), request.path,
              request.mirror_warnings);
    database->dependents()->WarnOfMirror();
    return database;
  }
  if (!request.options.options().in_memory) {
    FinishDroppedHandles(request.path);
    if (const auto warning = Interruptible([request] { return request.CheckLocation(); })) {
      Warn(warning->c_str());
    }
  }
  return Adopt(OpenDatabase(Interruptible([request] { return request.Open(); })), request.path);
}

Database::~Database() {
  if (is_root_ && !held_->released()) {
    dependents()->lifetime()->OnHandleDropped();
  }
}

std::unique_ptr<Database> Database::Adopt(OpenDatabase database, const std::string& location,
                                          std::shared_ptr<MirrorWarnings> mirror_warnings) {
  const auto lifetime = std::make_shared<Lifetime>(database.shared());
  auto dependents = std::make_shared<Dependents>(
      lifetime, database->is_remote(),
      database->GetMirrorStatus() ? std::move(mirror_warnings) : nullptr);
  return std::unique_ptr<Database>(
      new Database(std::move(dependents), std::move(database), WithoutSecrets(location), true));
}

// A get from the mirror keeps the GIL. Beside a busy thread, regaining it takes milliseconds.
py::object Database::Get(std::string_view key) const {
  dependents()->WarnOfMirror();
  const std::shared_ptr<OpenDatabase> database = held_->Use();
  std::optional<std::string> value;
  return GetFromMirror(**database, {&key, 1}, ReadMode::kValues, {&value, 1})
             ? BytesOrNone(value)
             : ReadOne(**database, key, {});
}

bool Database::Contains(std::string_view key) const {
  dependents()->WarnOfMirror();
  const std::shared_ptr<OpenDatabase> database = held_->Use();
  std::optional<std::string> value;
  return GetFromMirror(**database, {&key, 1}, ReadMode::kKeysOnly, {&value, 1})
             ? value.has_value()
             : ProbeOne(**database, key, {});
}

py::list Database::MultiGet(KeySpan keys) const {
  dependents()->WarnOfMirror();
  std::optional<Snapshot> snapshot;
  if (FirstChunk(keys).size() < keys.size()) {
    snapshot = held_->Use()->TakeSnapshot();
  }
  return ReadInChunks(keys, [&](KeySpan chunk) {
    return held_->Use()->Read([&](const firn::Database& database) {
      return database.MultiGet(chunk, {.snapshot = snapshot ? &*snapshot : nullptr});
    });
  });
}

std::unique_ptr<Database> Database::Keyspace(const std::string& name,
                                             const KeyspaceOptions* options) const {
  const std::shared_ptr<OpenDatabase> parent = held_->UseToDerive();
  firn::Database keyspace = parent->Do([&](firn::Database& database) {
    return options == nullptr ? database.Keyspace(name) : database.Keyspace(name, *options);
  });
  return AdoptKeyspace(dependents(), OpenDatabase(std::move(keyspace), parent->reader()),
                       name_ + "/" + name);
}

std::unique_ptr<Database> Database::AdoptKeyspace(std::shared_ptr<Dependents> dependents,
                                                  OpenDatabase keyspace, std::string name) {
  return std::unique_ptr<Database>(
      new Database(std::move(dependents), std::move(keyspace), std::move(name), false));
}

// Idempotent.
void Database::Close() {
  if (held_->released()) {
    return;
  }
  const std::shared_ptr<OpenDatabase> database = held_->Use();
  if (is_root_) {
    dependents()->Release();
  }
  held_->Release();
  Interruptible(is_remote(), [closed = database->shared()] { return closed->Close(); });
}

DatabaseClass DefineDatabase(py::module_& module) {
  DatabaseClass database(module, "Database", py::module_local());
  database.def("close", &Database::Close)
      .def("__enter__", [](py::object self) { return self; })
      .def("__exit__", [](Database& self, const py::args&) { self.Close(); })
      .def("__repr__", [](const Database& self) {
        return "<firn.Database " + py::repr(NameOf(self.name())).cast<std::string>() +
               (self.held()->released() ? ", closed>" : ">");
      });
  database.def("pop", &Pop, py::arg("key"))
      .def("pop", &PopOr, py::arg("key"), py::arg("default"))
      .def("popitem", &PopItem)
      .def("setdefault", &SetDefault, py::arg("key"), py::arg("default") = "")
      .def("update", &Update)
      .def("clear", [](const Database& self) {
        self.Do([](firn::Database& opened) { return opened.DeleteRange({}, std::nullopt); });
      });
  DefineWrites(database);
  DefineKeyspaces(database);
  DefineMaintenance(database);

  module.def("open", &Database::Open, py::arg("directory"), py::kw_only(),
             py::arg("archive") = py::none());
  module.def(
      "destroy",
      [](const py::object& directory) {
        const std::string path = PathOf(directory);
        Interruptible([path] { return firn::Database::Destroy(path); });
      },
      py::arg("directory"));
  module.def(
      "restore",
      [](const py::object& backup, const py::object& directory) {
        const std::string from = PathOf(backup);
        const std::string to = PathOf(directory);
        Interruptible([from, to] { return firn::Database::Restore(from, to); });
      },
      py::arg("backup"), py::arg("directory"));
  return database;
}

}  // namespace firn::python

// SPDX-License-Identifier: Apache-2.0
//
// firn.Reader, firn.Scan and firn.Snapshot.
#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "block_nesting.h"
#include "database.h"
#include "failure.h"
#include "gil.h"
#include "options.h"

namespace firn::python {
namespace {

// A Python iterator over entries, keys or values. It fetches in batches with the GIL released.
class Scan {
 public:
  enum class Yields : std::uint8_t { kEntries, kKeys, kValues };

  Scan(const Reader& reader, const ScanOptions& options, Yields yields)
      : iterator_(reader.dependents()->Add(
            yields == Yields::kKeys ? reader.NewKeyIterator(options) : reader.NewIterator(options),
            "scan's database")),
        reverse_(options.reverse),
        yields_(yields),
        fetch_size_(reader.InitialFetchSize()) {}

  // Returns null at the end.
  py::object Next() {
    if (is_fetching_) {
      throw py::value_error("another thread is using this iterator: create one per thread");
    }
    if (next_ == entries_.size()) {
      Fetch();
    }
    if (entries_.empty()) {
      return {};
    }
    const FetchedEntry entry = entries_[next_++];
    const std::string_view bytes = bytes_;
    const std::string_view key = bytes.substr(begin_, entry.key_end - begin_);
    const std::string_view value = bytes.substr(entry.key_end, entry.value_end - entry.key_end);
    begin_ = entry.value_end;
    expires_ = entry.expires;
    switch (yields_) {
      case Yields::kKeys: return BytesOf(key);
      case Yields::kValues: return BytesOf(value);
      case Yields::kEntries: break;
    }
    return py::make_tuple(BytesOf(key), BytesOf(value));
  }
  std::optional<double> expires() const { return UnixSecondsOf(expires_); }

 private:
  static constexpr std::size_t kFetchMax = 1024;
  static constexpr std::size_t kFetchBytes = std::size_t{256} << 10;

  struct FetchedEntry {
    std::size_t key_end;
    std::size_t value_end;
    Expiry expires;
  };

  void Fetch() {
    entries_.clear();
    next_ = begin_ = 0;
    Value(status_);  // A retry must not take a failed scan for a complete one.
    if (iterator_ == nullptr) {
      return;
    }
    const std::shared_ptr<Iterator> iterator = iterator_->Use();
    is_fetching_ = true;
    Interruption interruption;
    status_ = WithoutGil(interruption, [&] { return FetchFrom(*iterator); });
    is_fetching_ = false;
    if (!status_ || entries_.empty()) {
      iterator_ = nullptr;  // It pins obsolete tables.
      entries_.clear();
    }
    ThrowIfInterrupted(interruption);
    Value(status_);
  }

  Result<void> FetchFrom(Iterator& iterator) {
    bytes_.clear();
    while (entries_.size() < fetch_size_ && bytes_.size() < kFetchBytes) {
      if (!std::exchange(started_, true)) {
        reverse_ ? iterator.SeekToLast() : iterator.SeekToFirst();
      } else if (iterator.valid()) {
        reverse_ ? iterator.Prev() : iterator.Next();
      }
      if (!iterator.valid()) {
        break;
      }
      bytes_.append(yields_ == Yields::kValues ? std::string_view() : iterator.key());
      const std::size_t key = bytes_.size();
      bytes_.append(iterator.value());
      entries_.push_back({key, bytes_.size(), iterator.expires()});
    }
    fetch_size_ = std::min(2 * fetch_size_, kFetchMax);
    // Entries read before an error are valid, so defer the error to the next fetch.
    return entries_.empty() ? iterator.status() : Result<void>();
  }

  std::shared_ptr<Held<Iterator>> iterator_;
  const bool reverse_;
  const Yields yields_;
  Result<void> status_;
  Expiry expires_;  // Belongs to the last entry that Next has returned.
  bool started_ = false;
  bool is_fetching_ = false;
  std::size_t fetch_size_;  // Entries per fetch. Starts small for short scans, then grows.

  // The fetched keys and values, concatenated.
  std::string bytes_;
  std::vector<FetchedEntry> entries_;
  std::size_t next_ = 0;
  std::size_t begin_ = 0;  // Offset of the next entry in bytes_.
};

// A method of pybind11 would end each scan with a C++ exception, which costs more than a short
// scan.
PyObject* NextOfScan(PyObject* self) {
  try {
    return py::handle(self).cast<Scan&>().Next().release().ptr();
  } catch (const Failure& failure) {
    failure.Restore();
  } catch (py::error_already_set& error) {
    error.restore();
  } catch (const py::builtin_exception& error) {
    error.set_error();
  } catch (const std::bad_alloc&) {
    PyErr_NoMemory();
  } catch (const std::exception& error) {
    PyErr_SetString(PyExc_RuntimeError, error.what());
  }
  return nullptr;
}

// A point-in-time view of a database and all its keyspaces.
class HeldSnapshot final : public Reader {
 public:
  explicit HeldSnapshot(const Database& database)
      : Reader(database.dependents()),
        snapshot_(dependents()->Add(database.held()->UseToDerive()->TakeSnapshot(), "snapshot")),
        database_(database.held()) {}
  HeldSnapshot(const HeldSnapshot& other, const Database& keyspace)
      : Reader(other),
        snapshot_(other.snapshot_),
        database_(keyspace.held()),
        nesting_(other.nesting_) {}

  py::object Get(std::string_view key) const override {
    const std::shared_ptr<Snapshot> snapshot = snapshot_->Use();
    return ReadOne(**database_->Use(), key, snapshot.get());
  }
  bool Contains(std::string_view key) const override {
    const std::shared_ptr<Snapshot> snapshot = snapshot_->Use();
    return ProbeOne(**database_->Use(), key, snapshot.get());
  }
  py::list MultiGet(KeySpan keys) const override {
    const std::shared_ptr<Snapshot> snapshot = snapshot_->Use();
    return ReadInChunks(keys, [&](KeySpan chunk) {
      return database_->Use()->Read([&](const firn::Database& database) {
        return database.MultiGet(chunk, {.snapshot = snapshot.get()});
      });
    });
  }
  std::uint64_t Count(const ScanOptions& range) const override {
    const std::shared_ptr<Snapshot> snapshot = snapshot_->Use();
    ScanOptions with_snapshot = range;
    with_snapshot.snapshot = snapshot.get();
    return database_->Use()->Read(
        [&](const firn::Database& database) { return database.Count(with_snapshot); });
  }
  Iterator NewIterator(const ScanOptions& options) const override {
    const std::shared_ptr<Snapshot> snapshot = snapshot_->Use();
    ScanOptions with_snapshot = options;
    with_snapshot.snapshot = snapshot.get();
    return database_->Use()->NewIterator(with_snapshot);
  }
  std::uint64_t sequence() const { return snapshot_->UseToDerive()->sequence(); }
  void Close() { snapshot_->Release(); }
  void Enter() { nesting_->Enter(this); }
  void Exit() {
    nesting_->Exit();
    if (!nesting_->has_block()) {
      Close();
    }
  }

 private:
  std::shared_ptr<Held<Snapshot>> snapshot_;
  HeldDatabase database_;
  std::shared_ptr<BlockNesting> nesting_ = std::make_shared<BlockNesting>();
};

py::list MultiGet(const Reader& reader, const py::object& keys) {
  const std::vector<Text> held = KeysOf(keys);
  return reader.MultiGet(std::vector<std::string_view>(held.begin(), held.end()));
}

// Runs interruptibly, because a single step over many tombstones can be slow.
std::size_t CountRest(Iterator rest) {
  struct Guard {
    ~Guard() { *cancelled = true; }
    std::shared_ptr<std::atomic<bool>> cancelled = std::make_shared<std::atomic<bool>>(false);
  };
  const Guard guard;
  const auto iterator = std::make_shared<Iterator>(std::move(rest));
  return Interruptible([iterator, cancelled = guard.cancelled]() -> Result<std::size_t> {
    std::size_t count = 0;
    for (; iterator->valid() && !*cancelled; iterator->Next()) {
      ++count;
    }
    const Result<void> status = iterator->status();
    return status ? Result<std::size_t>(count) : status.error();
  });
}

// list() counts a view before it reads it, so a short range must not cost a thread.
std::size_t Count(const Reader& reader, const ScanOptions& options) {
  constexpr std::size_t kShortRangeMax = 1024;
  if (reader.is_remote()) {
    return reader.Count(options);
  }
  reader.dependents()->NoteUse();
  Iterator iterator = reader.NewKeyIterator(options);
  std::size_t count = 0;
  WithoutGil([&] {
    for (iterator.SeekToFirst(); iterator.valid() && count < kShortRangeMax; iterator.Next()) {
      ++count;
    }
  });
  Value(iterator.status());
  return iterator.valid() ? count + CountRest(std::move(iterator)) : count;
}

}  // namespace

ScanOptions ScanOptionsOf(const Bound& lower, const Bound& upper, const Bound& prefix,
                          bool reverse) {
  ScanOptions options;
  options.lower = ViewOf(lower).value_or("");
  options.upper = ViewOf(upper);
  options.prefix = ViewOf(prefix).value_or("");
  options.reverse = reverse;
  return options;
}

std::vector<Text> KeysOf(const py::object& keys) {
  if (py::isinstance<py::str>(keys) || py::isinstance<py::bytes>(keys)) {
    throw py::type_error("multi_get takes an iterable of keys, not a single key");
  }
  std::vector<Text> held;
  ForEach(keys, [&held](const py::object& key) { held.push_back(TextOf(key)); });
  return held;
}

Iterator Reader::NewKeyIterator(const ScanOptions& options) const {
  Iterator iterator = NewIterator(options);
  iterator.SkipValues();
  return iterator;
}

std::optional<std::string> Reader::FirstKey() const {
  dependents_->NoteUse();
  Iterator iterator = NewKeyIterator({});
  WithoutGil([&] { iterator.SeekToFirst(); });
  Value(iterator.status());
  return iterator.valid() ? std::optional(std::string(iterator.key())) : std::nullopt;
}

py::object ReadOne(const firn::Database& database, std::string_view key, const Snapshot* snapshot) {
  const std::optional<PinnedValue> found =
      Value(WithoutGil([&] { return database.GetPinned(key, {.snapshot = snapshot}); }));
  return found ? py::object(BytesOf(found->view())) : py::none();
}

bool ProbeOne(const firn::Database& database, std::string_view key, const Snapshot* snapshot) {
  return Value(WithoutGil([&] { return database.Contains(key, {.snapshot = snapshot}); }));
}

void DefineReader(py::module_& module) {
  const py::custom_type_setup iterable([](PyHeapTypeObject* type) {
    type->ht_type.tp_iter = PyObject_SelfIter;
    type->ht_type.tp_iternext = NextOfScan;
  });
  py::class_<Scan>(module, "Scan", py::module_local(), iterable)
      .def_property_readonly("expires", &Scan::expires);

  py::class_<Reader> reader(module, "Reader", py::module_local());
  reader
      .def("__getitem__",
           [](const Reader& self, const Text& key) {
             py::object found = self.Get(key);
             if (found.is_none()) {
               ThrowKeyError(key);
             }
             return found;
           })
      .def("__contains__", [](const Reader& self, const Text& key) { return self.Contains(key); })
      .def(
          "get",
          [](const Reader& self, const Text& key, py::object fallback) {
            py::object found = self.Get(key);
            return found.is_none() ? std::move(fallback) : found;
          },
          py::arg("key"), py::arg("default") = py::none())
      .def("multi_get", &MultiGet, py::arg("keys"))
      .def("__iter__", [](const Reader& self) { return Scan(self, {}, Scan::Yields::kKeys); })
      .def("__reversed__",
           [](const Reader& self) {
             return Scan(self, ScanOptionsOf({}, {}, {}, true), Scan::Yields::kKeys);
           })
      .def("__len__", [](const Reader& self) { return Count(self, {}); })
      .def("__bool__", [](const Reader& self) { return self.FirstKey().has_value(); })
      .def("_count",
           [](const Reader& self, const Bound& lower, const Bound& upper, const Bound& prefix) {
             return Count(self, ScanOptionsOf(lower, upper, prefix, false));
           });
  // Readers compare by content, like mappings, but keep the identity hash so that applications can
  // put them in sets.
  reader.attr("__hash__") = py::module_::import("builtins").attr("object").attr("__hash__");
  reader.def("__eq__", [](const py::object& self, const py::object& other) {
    return Call(py::module_::import("firn.views").attr("are_equal"), self, other);
  });
  const auto define = [&reader](const char* name, Scan::Yields yields) {
    reader.def(
        name,
        [yields](const Reader& self, const Bound& lower, const Bound& upper, const Bound& prefix,
                 bool reverse) {
          return Scan(self, ScanOptionsOf(lower, upper, prefix, reverse), yields);
        },
        py::arg("lower") = py::none(), py::arg("upper") = py::none(), py::kw_only(),
        py::arg("prefix") = py::none(), py::arg("reverse") = false);
  };
  define("scan", Scan::Yields::kEntries);
  define("_scan_keys", Scan::Yields::kKeys);
  define("_scan_values", Scan::Yields::kValues);
  for (const auto& [name, view] :
       {std::pair("keys", "Keys"), {"items", "Items"}, {"values", "Values"}}) {
    reader.def(
        name,
        [type = py::object(py::module_::import("firn.views").attr(view))](
            const py::object& self, const py::object& lower, const py::object& upper,
            const py::object& prefix,
            bool reverse) { return Call(type, self, lower, upper, prefix, reverse); },
        py::arg("lower") = py::none(), py::arg("upper") = py::none(), py::kw_only(),
        py::arg("prefix") = py::none(), py::arg("reverse") = false);
  }
}

void DefineSnapshot(py::module_& module, DatabaseClass& database) {
  py::class_<HeldSnapshot, Reader>(module, "Snapshot", py::module_local())
      .def(
          "keyspace",
          [](const HeldSnapshot& self, const Database& keyspace) {
            return HeldSnapshot(self, keyspace);
          },
          py::arg("keyspace"))
      .def_property_readonly("sequence", &HeldSnapshot::sequence)
      .def("close", &HeldSnapshot::Close)
      .def("__enter__",
           [](py::object self) {
             self.cast<HeldSnapshot&>().Enter();
             return self;
           })
      .def("__exit__", [](HeldSnapshot& self, const py::args&) { self.Exit(); });
  database.def("snapshot", [](const Database& self) {
    self.dependents()->WarnOfMirror();
    return HeldSnapshot(self);
  });
}

}  // namespace firn::python

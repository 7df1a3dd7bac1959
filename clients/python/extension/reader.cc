// SPDX-License-Identifier: Apache-2.0
#include "reader.h"

#include <pybind11/stl.h>

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "interruptible.h"

namespace firn::python {
namespace {

using Bound = std::optional<Text>;

ScanOptions OptionsOf(const Bound& lower, const Bound& upper, const Bound& prefix, bool reverse) {
  ScanOptions options;
  options.lower = lower ? std::string(lower->view) : "";
  if (upper) {
    options.upper.emplace(upper->view);
  }
  options.prefix = prefix ? std::string(prefix->view) : "";
  options.reverse = reverse;
  return options;
}

// Runs interruptibly, because a single step over many tombstones can be slow.
std::size_t Count(const Reader& reader, const ScanOptions& options) {
  struct Guard {
    ~Guard() { *left = true; }
    std::shared_ptr<std::atomic<bool>> left = std::make_shared<std::atomic<bool>>(false);
  };
  const Guard guard;
  const auto iterator = std::make_shared<Iterator>(reader.NewIterator(options));
  return Interruptible([iterator, left = guard.left]() -> Result<std::size_t> {
    std::size_t count = 0;
    for (iterator->SeekToFirst(); iterator->valid() && !*left; iterator->Next()) {
      ++count;
    }
    const Result<void> status = iterator->status();
    return status ? Result<std::size_t>(count) : status.error();
  });
}

bool HasAny(const Reader& reader) {
  Iterator iterator = reader.NewIterator({});
  return Value(WithoutGil([&]() -> Result<bool> {
    iterator.SeekToFirst();
    const Result<void> status = iterator.status();
    return status ? Result<bool>(iterator.valid()) : status.error();
  }));
}

}  // namespace

std::unique_ptr<Scan> Reader::NewScan(const ScanOptions& options, Scan::Yields yields) const {
  return std::make_unique<Scan>(family_->Add(NewIterator(options), "scan's database"),
                                options.reverse, yields, FirstFetch());
}

py::object ReadOne(const firn::Database& database, std::string_view key, const Snapshot* snapshot) {
  const std::optional<PinnedValue> found =
      Value(WithoutGil([&] { return database.GetPinned(key, {.snapshot = snapshot}); }));
  return found ? py::object(BytesOf(found->view())) : py::none();
}

void DefineReader(py::module_& module) {
  py::class_<Scan>(module, "Scan", py::module_local())
      .def("__iter__", [](py::object self) { return self; })
      .def("__next__", &Scan::Next);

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
      .def("__contains__",
           [](const Reader& self, const Text& key) { return !self.Get(key).is_none(); })
      .def(
          "get",
          [](const Reader& self, const Text& key, py::object otherwise) {
            py::object found = self.Get(key);
            return found.is_none() ? std::move(otherwise) : found;
          },
          py::arg("key"), py::arg("default") = py::none())
      .def("__iter__", [](const Reader& self) { return self.NewScan({}, Scan::Yields::kKeys); })
      .def("__reversed__",
           [](const Reader& self) {
             ScanOptions options;
             options.reverse = true;
             return self.NewScan(options, Scan::Yields::kKeys);
           })
      .def("__len__", [](const Reader& self) { return Count(self, {}); })
      .def("__bool__", &HasAny)
      .def("_count",
           [](const Reader& self, const Bound& lower, const Bound& upper, const Bound& prefix) {
             return Count(self, OptionsOf(lower, upper, prefix, false));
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
          return self.NewScan(OptionsOf(lower, upper, prefix, reverse), yields);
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
        [view = view](const py::object& self, const py::object& lower, const py::object& upper,
                      const py::object& prefix, bool reverse) {
          return Call(py::module_::import("firn.views").attr(view), self, lower, upper, prefix,
                      reverse);
        },
        py::arg("lower") = py::none(), py::arg("upper") = py::none(), py::kw_only(),
        py::arg("prefix") = py::none(), py::arg("reverse") = false);
  }
}

}  // namespace firn::python

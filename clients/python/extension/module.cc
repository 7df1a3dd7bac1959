// SPDX-License-Identifier: Apache-2.0
//
// firn._engine: the embedded engine for Python. Its types and docstrings are in firn/_engine.pyi.
#include <exception>
#include <string>

#include "async_source.h"
#include "database.h"
#include "failure.h"
#include "options.h"

namespace firn::python {
namespace {

void Translate(std::exception_ptr thrown) {
  try {
    std::rethrow_exception(std::move(thrown));
  } catch (const Failure& failure) {
    failure.Restore();
  }
}

// Database objects cannot cross processes. Applications hit this when they pass one as an argument
// to a worker process.
void DisablePickling(const py::module_& module) {
  const auto refuse = [](const py::object& self) -> py::object {
    throw py::type_error("cannot pickle or copy a firn." +
                         py::type::of(self).attr("__name__").cast<std::string>() +
                         ": give the worker process the path, and open the database there. Several "
                         "processes can do so at once with firn.open_reader(path)");
  };
  for (const auto& [name, member] : module.attr("__dict__").cast<py::dict>()) {
    if (py::isinstance<py::type>(member)) {
      py::setattr(member, "__reduce__",
                  py::cpp_function(refuse, py::name("__reduce__"), py::is_method(member)));
    }
  }
}

// pybind11's error for a wrong call quotes the arguments, which may hold a password or a key.
template <typename Scope>
void HideWrongArguments(Scope& scope, const char* name) {
  const py::object signature = scope.attr(name).attr("__doc__").attr("strip")();
  const std::string text = std::string(name) + "(): incompatible function arguments: call " +
                           signature.cast<std::string>();
  scope.def(name, [text](const py::args&, const py::kwargs&) { throw py::type_error(text); });
}

}  // namespace
}  // namespace firn::python

PYBIND11_MODULE(_engine, module) {
  pybind11::register_local_exception_translator(firn::python::Translate);
  firn::python::DefineResources(module);
  firn::python::DefineReader(module);
  auto database = firn::python::DefineDatabase(module);
  firn::python::DefineSnapshot(module, database);
  firn::python::DefineChanges(module, database);
  firn::python::DefineArchive(module, database);
  firn::python::DefineFollowing(module, database);
  firn::python::DefineAsyncLoop(module);
  auto source = firn::python::DefineAsyncSource(module);
  firn::python::DefineAsyncTransactions(module, source);
  firn::python::DefineAsyncDatabase(module, source);
  firn::python::DefineChangeStreams(module, database, source);
  firn::python::DisablePickling(module);
  for (const char* const name :
       {"open", "open_reader", "destroy", "restore", "list_archive", "verify_archive",
        "rotate_archive_key", "open_archive_reader", "restore_archive", "open_archive_at"}) {
    firn::python::HideWrongArguments(module, name);
  }
  for (const char* const name : {"backup", "checkpoint"}) {
    firn::python::HideWrongArguments(database, name);
  }
  // Import eagerly: an import runs Python code, which may terminate a daemon thread (gil.h).
  for (const char* const used :
       {"datetime", "firn.buffers", "firn.change", "firn.errors", "firn.views", "gc"}) {
    pybind11::module_::import(used);
  }
  const auto kinds = pybind11::module_::import("collections.abc");
  kinds.attr("Mapping").attr("register")(module.attr("Reader"));
  kinds.attr("MutableMapping").attr("register")(module.attr("Database"));
}

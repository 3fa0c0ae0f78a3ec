"""A member of a tenure cluster inside a Python program, by libtenure.so.

The program needs no server then. It takes part in elections, and it can replicate a state machine
that is written in Python:

    import tenure_node

    with tenure_node.Node(name="a", peers="a=db1:2380,b=db2:2380,c=db3:2380") as node:
        with node.lead("reports") as leader:
            while work_is_left():
                leader.check()      # raises tenure.LockLost
                do_some_work(leader.token)

An Error has the library's name in `code`, such as "TN_ERROR_BUSY": see tenure/error.h. Both this
file and tenure.py must be beside your program, or installed by pip. docs/python.md has more.
"""
import atexit
import ctypes
import functools
import logging
import os
import threading
import time
import weakref

from tenure import Error, Holding, LockTaken, now

__all__ = ["Group", "Node", "NodeLock"]

_log = logging.getLogger("tenure")

# The library must have this version or a later one. A test compares the structs with its headers.
_VERSION = "0.3.0"
_RESULT_BYTES_MAX = 1 << 20
_MACHINE = 1           # the id of the state machine in its group
_RETRY = 1
_BUSY = -3
_TIMEOUT = -5
_NOT_FOUND = -9
_IO = -20
_READ_LATEST = 1

_pointer, _text, _size = ctypes.c_void_p, ctypes.c_char_p, ctypes.c_size_t
_int, _u8, _u16, _u32, _u64 = (ctypes.c_int, ctypes.c_uint8, ctypes.c_uint16, ctypes.c_uint32,
                               ctypes.c_uint64)


def _struct(struct, /, **fields):
    return type(struct, (ctypes.Structure,), {"_fields_": list(fields.items())})


_Ballot = _struct("tn_ballot", counter=_u64, restart_word=_u64)
_View = _struct("tn_lease_view", owned=_u8, wanted=_u8, certain=_u8, table=_u8, name_bytes=_u8,
                leaving=_u8, node=_u16, ballot=_Ballot, token=_u64, epoch=_u64, deadline=_u64,
                remaining=_u64, name=ctypes.c_char * 64)
_Execution = _struct("tn_execution", group=_u32, machine=_u32, slot=_u64, bytes=_pointer,
                     bytes_count=_size, context=_pointer, retries=_u32, proposed_here=_u32,
                     reply_to=_pointer)
_EXECUTE = ctypes.CFUNCTYPE(_int, _pointer, ctypes.POINTER(_Execution))
_SAVE = ctypes.CFUNCTYPE(_int, _pointer, _pointer, _pointer)
_LOAD = ctypes.CFUNCTYPE(_int, _pointer, _u32, _pointer)
_Machine = _struct("tn_state_machine", id=_u32, data_bytes=_u32, data=_pointer, execute=_EXECUTE,
                   before_propose=_pointer, covered=_pointer, pin=_pointer, save=_SAVE,
                   unpin=_pointer, load=_LOAD)
_GroupOptions = _struct("tn_group_options", id=_u32, mode=_u32, lease_table=_text,
                        machines=ctypes.POINTER(_Machine), machines_count=_u32, window_slots=_u32,
                        value_bytes_max=_u64, waiting_max=_u32, priority=_u32, log_keep_slots=_u64,
                        accept_loss=_u32, on_notice=_pointer, on_leader=_pointer, data=_pointer)
_ProposeOptions = _struct("tn_propose_options", machine=_u32, register_client=_u32,
                          timeout_ns=_u64, client=_u64, sequence=_u64, leader_version=_u64,
                          context=_pointer)
_ProposalResult = _struct("tn_proposal_result", error=_int, repeated=_u32, slot=_u64,
                          bytes=_pointer, bytes_count=_size)

_Size = _struct("tn_size", id=_u32, bytes=_u32)

# The id and the size of each struct that may grow (tenure/sizes.h). Only the library uses the
# fields of a node's options, so those structs get more room than any version needs.
_SIZES = {
    "tn_propose_options": (20, ctypes.sizeof(_ProposeOptions)),
    "tn_proposal_result": (21, ctypes.sizeof(_ProposalResult)),
    "tn_execution": (24, ctypes.sizeof(_Execution)),
    "tn_state_machine": (25, ctypes.sizeof(_Machine)),
    "tn_group_options": (26, ctypes.sizeof(_GroupOptions)),
    "tn_lease_view": (1, ctypes.sizeof(_View)),
    "tn_lease_table_options": (4, 512),
    "tn_node_options": (9, 8192),
    "tn_node_tls": (10, 512),
    "tn_node_member": (11, 512),
    "tn_node_table": (12, 1024),
}

_FUNCTIONS = {
    "tn_strerror": (_text, _int),
    "tn_err_name": (_text, _int),
    "tn_node_options_parse_sized": (_int, _pointer, _pointer, _pointer, _pointer, _size),
    "tn_node_open_sized": (_int, _pointer, _pointer, _pointer, _size),
    "tn_node_close": (_int, _pointer),
    "tn_node_who_sized": (_int, _pointer, _text, _text, _pointer),
    "tn_node_lease_open_sized": (_int, _pointer, _text, _text, _pointer, _pointer),
    "tn_node_lease_wait": (_int, _pointer, _u64),
    "tn_node_lease_owned": (ctypes.c_bool, _pointer, _pointer, _pointer),
    "tn_node_lease_close": (None, _pointer),
    "tn_group_open_sized": (_int, _pointer, _pointer, _pointer, _pointer, _size),
    "tn_group_close": (_int, _pointer),
    "tn_group_is_leader": (ctypes.c_bool, _pointer, _pointer, _pointer),
    "tn_group_propose_wait_sized": (_int, _pointer, _text, _size, _pointer, _pointer, _size,
                                    _pointer),
    "tn_group_read_wait_sized": (_int, _pointer, _int, _u64, _pointer),
    "tn_group_checkpoint": (_int, _pointer, _u64),
    "tn_execution_reply": (_int, _pointer, _text, _size),
    "tn_checkpoint_write": (_int, _pointer, _text, _size),
    "tn_checkpoint_read": (_int, _pointer, _pointer, _size, _pointer),
}


@functools.lru_cache(maxsize=None)
def _library():
    try:
        library = ctypes.CDLL("libtenure.so.0")
    except OSError as error:
        raise OSError(f"tenure_node needs the C library libtenure {_VERSION}, which pip does not "
                      f"install ({error}). Run `make install` in tenure's sources, or name the "
                      "library's folder in LD_LIBRARY_PATH") from error
    # Version 0.1.0 has only tn_version().
    get_version = getattr(library, "tn_library_version", library.tn_version)
    get_version.restype = _text
    version = get_version().decode()
    if list(map(int, version.split("."))) < list(map(int, _VERSION.split("."))):
        raise ImportError(f"libtenure.so has version {version}, and tenure_node.py needs "
                          f"{_VERSION} or a later one: install that library")
    sizes = (_Size * (len(_SIZES) + 1))(*_SIZES.values())
    for name, (result, *arguments) in _FUNCTIONS.items():
        function = getattr(library, name)
        function.restype, function.argtypes = result, arguments
        if name.endswith("_sized"):  # as the headers' inline functions do
            function.argtypes = [_pointer, *arguments]
            setattr(library, name[:-len("_sized")], functools.partial(function, sizes))
    return library


def _expect(error, why=b"", cause=None):
    """Raise what a function of the library has returned, unless that is 0."""
    if error != 0:
        name = _library().tn_err_name(error).decode()
        raise Error(name, (why or _library().tn_strerror(error)).decode()) from cause


def _nanoseconds(timeout):
    """For the library, where 0 is its own default. A time that has passed is a very short one."""
    return max(1, int(timeout * 1e9))


class Node:
    """A member of a cluster inside this program. Its options are the flags of tenured(8), written
    as names: Node(name="a", peers="a=db1:2380,b=db2:2380", data_dir="a.tenure"). True stands for
    a flag without a value. Close the node when no other thread uses it any more. Child processes
    that are made by os.fork() or multiprocessing's "fork" cannot use it."""

    _opening = threading.Lock()  # the parsed options belong to the library until the next call
    _words = []  # of all nodes: the library's messages begin with a name that lies among them

    def __init__(self, **flags):
        words = [b"tenure"]
        for name, value in flags.items():
            flag = "--" + name.replace("_", "-")
            words.append((flag if value is True else f"{flag}={value}").encode())
        count = _int(len(words))
        argv = (_text * (len(words) + 1))(*words)
        self._words.append(words)
        options = ctypes.create_string_buffer(_SIZES["tn_node_options"][1])
        why = ctypes.create_string_buffer(512)
        self._node = _pointer()
        self._process = os.getpid()
        self._locks = weakref.WeakSet()
        self._groups = []
        with self._opening:
            _expect(_library().tn_node_options_parse(options, ctypes.byref(count), argv, why,
                                                     len(why)), why.value)
            if count.value > 1:
                raise ValueError(f"{argv[1].decode()}: tenured has no such option")
            _expect(_library().tn_node_open(ctypes.byref(self._node), options, why, len(why)),
                    why.value)
        atexit.register(self.close)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def is_here(self):
        """False in a child process, which has none of the node's threads."""
        return self._process == os.getpid()

    def handle(self):
        """The node for a call of the library."""
        if self._node is None or not self.is_here():
            raise Error("TN_ERROR_CLOSED", "the node is closed, or belongs to the parent process")
        return self._node

    def close(self):
        """Release all locks, close all groups, and stop the node."""
        if self._node is None or not self.is_here():
            return
        for lock in list(self._locks):
            lock.release()
        for group in self._groups:
            group.close()
        node, self._node = self._node, None
        _library().tn_node_close(node)
        atexit.unregister(self.close)

    def who(self, name, table="names"):
        """What this node knows about a name: see struct tn_lease_view in tenure/lease.h."""
        view = _View()
        error = _library().tn_node_who(self.handle(), table.encode(), name.encode(),
                                       ctypes.byref(view))
        _expect(0 if error == _NOT_FOUND else error)  # then the view shows the name as free
        return view

    def lock(self, name, *, wait=None, table="names"):
        """A lock that this node gets and renews: use it like one of Client.lock()."""
        lock = NodeLock(self, name, wait, table)
        self._locks.add(lock)
        return lock

    def lead(self, name, *, wait=None):
        """The leadership `name`, as Client.lead()."""
        return self.lock(name, wait=wait, table="leader")

    def group(self, machine, number=0):
        """Open a replicated log with a state machine: see Group."""
        group = Group(self, machine, number)
        self._groups.append(group)  # the library calls it until it is closed
        return group


class NodeLock(Holding):
    """A lock of a node, for one use: see Node.lock(). The library renews it."""

    def __init__(self, node, name, wait, table):
        super().__init__()
        self.name = name
        self.token = 0
        self._node = node
        self._wait = wait
        self._table = table
        self._epoch = 0  # of the tenure: a later one of this node is another lock
        self._lease = None
        self._mutex = threading.Lock()  # the library frees the lease in release()

    def acquire(self):
        """Wait for the lock. Raises LockTaken if another one has it when the wait is over."""
        until = None if self._wait is None else now() + self._wait
        lease = _pointer()
        while True:
            error = _library().tn_node_lease_open(self._node.handle(), self._table.encode(),
                                                  self.name.encode(), None, ctypes.byref(lease))
            if error != _BUSY:  # another thread or client of this node has the name
                break
            if until is not None and now() >= until:
                raise LockTaken("held", f'"{self.name}" is in use at this node')
            time.sleep(0.05)
        _expect(error)
        self._lease = lease
        try:
            while True:
                view = self._node.who(self.name, self._table)
                if view.owned:
                    break
                # Short waits, because Python handles signals between them.
                error = _library().tn_node_lease_wait(lease, 100_000_000)
                _expect(0 if error == _TIMEOUT else error)
                if error == _TIMEOUT and until is not None and now() >= until:
                    raise LockTaken("timeout", f'"{self.name}" was not free in time')
            self.token, self._epoch = view.token, view.epoch
        except BaseException:
            self.release()
            raise

    def held(self, seconds=0.0):
        """True: no other node or client has the lock now, or gets it in the next `seconds`."""
        if not self._node.is_here():
            return False
        token, deadline = _u64(), _u64()
        with self._mutex:
            owned = self._lease is not None and _library().tn_node_lease_owned(
                self._lease, ctypes.byref(token), ctypes.byref(deadline))
            if not owned or token.value != self.token or now() + seconds >= deadline.value / 1e9:
                return False
            # Without a data directory all tokens are 0.
            return token.value != 0 or \
                self._node.who(self.name, self._table).epoch == self._epoch

    def release(self):
        """Let others have the lock. Stop all work that needs it before."""
        self._released.set()
        with self._mutex:
            lease, self._lease = self._lease, None
            _library().tn_node_lease_close(lease)


class Group:
    """A replicated log with a state machine: see Node.group(). Open it at every member, with the
    same number.

    The machine is an object with the method execute(value). It gets the values of all members, in
    the same order everywhere, and returns the result as bytes, or None. If it raises an exception,
    this member logs it, and tries the same value again until it succeeds. So raise before the state
    is changed.

    With save(), which returns the whole state as bytes, and load(state), the log stays short.
    """

    def __init__(self, node, machine, number):
        self._machine = machine
        self._fault = None  # what execute() has raised last, until it succeeds
        self._mutex = threading.Lock()
        self._group = _pointer()
        self._callbacks = _Machine(id=_MACHINE, execute=_EXECUTE(self._execute))  # used until close
        if hasattr(machine, "save"):
            self._callbacks.save = _SAVE(self._save)
            self._callbacks.load = _LOAD(self._load)
        options = _GroupOptions(id=number, machines=ctypes.pointer(self._callbacks),
                                machines_count=1)
        why = ctypes.create_string_buffer(512)
        _expect(_library().tn_group_open(node.handle(), ctypes.byref(options),
                                         ctypes.byref(self._group), why, len(why)), why.value)

    def _handle(self):
        if self._group is None:
            raise Error("TN_ERROR_CLOSED", "the group is closed")
        return self._group

    def propose(self, value, timeout=10.0):
        """Have a value executed at all members. Returns the result of this member's machine. An
        Error with the code TN_ERROR_UNKNOWN means that it may have been executed, or may be yet."""
        options = _ProposeOptions(machine=_MACHINE, timeout_ns=_nanoseconds(timeout))
        reply = (ctypes.c_char * _RESULT_BYTES_MAX)()
        result = _ProposalResult()
        _expect(_library().tn_group_propose_wait(
            self._handle(), value, len(value), ctypes.byref(options), reply, len(reply),
            ctypes.byref(result)), cause=self._fault)
        return ctypes.string_at(reply, result.bytes_count)

    def read(self, function, timeout=10.0):
        """Return function(), called when the machine has all values that were committed before.
        Meanwhile no value is executed, so the function must not propose one."""
        _expect(_library().tn_group_read_wait(self._handle(), _READ_LATEST, _nanoseconds(timeout),
                                              None), cause=self._fault)
        with self._mutex:
            return function()

    def leads(self):
        """Does this member lead the group now?"""
        return _library().tn_group_is_leader(self._handle(), None, None)

    def checkpoint(self, timeout=10.0):
        """Save the state to the disk now. The group also does it by itself."""
        _expect(_library().tn_group_checkpoint(self._handle(), _nanoseconds(timeout)))

    def close(self):
        """Close the group. Its log stays on the disk."""
        group, self._group = self._group, None
        _library().tn_group_close(group)

    # The library calls these on its own threads. An exception must not leave them: ctypes would
    # drop it, and return 0, as after a success.

    def _execute(self, _data, execution):
        entry = execution.contents
        try:
            value = ctypes.string_at(entry.bytes, entry.bytes_count)
            with self._mutex:
                reply = self._machine.execute(value)
            self._fault = None
        except BaseException as fault:  # pylint: disable=broad-exception-caught
            self._fault = fault
            if entry.retries == 0:
                _log.exception("slot %d can't be executed; trying again", entry.slot)
            return _RETRY
        try:
            if reply is not None:
                _expect(_library().tn_execution_reply(execution, reply, len(reply)))
        except BaseException:  # pylint: disable=broad-exception-caught
            _log.exception("slot %d was executed, and its result is left out", entry.slot)
        return 0

    def _save(self, _data, _pinned, checkpoint):
        try:
            state = self._machine.save()  # no value is executed meanwhile
            return _library().tn_checkpoint_write(checkpoint, state, len(state))
        except BaseException:  # pylint: disable=broad-exception-caught
            _log.exception("the state can't be saved")
            return _IO

    def _load(self, _data, _group, checkpoint):
        buffer, count, state = ctypes.create_string_buffer(1 << 16), _size(1), bytearray()
        try:
            while count.value > 0:
                _expect(_library().tn_checkpoint_read(checkpoint, buffer, len(buffer),
                                                      ctypes.byref(count)))
                state += buffer[:count.value]
            with self._mutex:
                self._machine.load(bytes(state))
            return 0
        except BaseException:  # pylint: disable=broad-exception-caught
            _log.exception("the state can't be loaded")
            return _IO

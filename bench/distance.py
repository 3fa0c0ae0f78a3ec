"""A distance between members on one machine."""
import asyncio
import contextlib
import threading


class Distance:
    """TCP relays that delay each direction by `seconds`, which may change."""

    def __init__(self, address: str, seconds: float = 0.0) -> None:
        self.address = address
        self.seconds = seconds
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def add(self, host: str, port: int) -> str:
        """Returns the address of a relay to a member's peer port."""
        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            with contextlib.suppress(OSError), contextlib.closing(writer):  # the member is down
                far_reader, far_writer = await asyncio.open_connection(host, port)
                await asyncio.gather(self.carry(reader, far_writer), self.carry(far_reader, writer))

        server = asyncio.run_coroutine_threadsafe(asyncio.start_server(serve, self.address, 0),
                                                  self.loop).result()
        return f"{self.address}:{server.sockets[0].getsockname()[1]}"

    async def carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        def deliver(data: bytes) -> None:
            if not writer.is_closing():
                writer.write(data)

        due = 0.0
        with contextlib.closing(writer):
            while data := await reader.read(1 << 16):
                due = max(due + 1e-6, self.loop.time() + self.seconds)  # keeps the order
                self.loop.call_at(due, deliver, data)
            await asyncio.sleep(due - self.loop.time() + 0.001)

using System.Runtime.InteropServices;
using KvStore.Bench.Load;

namespace KvStore.Bench.Emulation;

/// <summary>Serves one FUSE file from memory, with the delays of a disk. The file backs a loop device.</summary>
internal sealed unsafe class DiskEmulator(int stateDescriptor, int[] fuse) : Emulator(stateDescriptor, fuse)
{
    public const string Kind = "disk";

    private const long DiskBytes = 4L << 30;
    private const int NotImplemented = -38;

    private readonly byte* _blocks = Libc.Map(-1, DiskBytes);
    private readonly DiskModel _model = new();

    private double StartMs => Math.Max(Monotonic.NowMs, State.StalledUntilMs);

    protected override void Receive(int device, ReadOnlySpan<byte> message)
    {
        Fuse.Request request = MemoryMarshal.Read<Fuse.Request>(message);
        switch (request.Opcode)
        {
            case Fuse.Opcode.Read:
                Read(request.Id, message[Fuse.RequestBytes..]);
                break;
            case Fuse.Opcode.Write:
                Write(request.Id, message[Fuse.RequestBytes..]);
                break;
            case Fuse.Opcode.Sync:
                // The loop device sends nothing else meanwhile.
                Reply(request.Id, Monotonic.NowMs + State.Speed.FlushMs);
                break;
            case Fuse.Opcode.Init:
                ReplyWith(request.Id, Monotonic.NowMs, new Fuse.Settings(MaxRequestBytes));
                break;
            case Fuse.Opcode.GetAttributes:
                ReplyWith(request.Id, Monotonic.NowMs, new Fuse.Attributes(DiskBytes));
                break;
            case Fuse.Opcode.Open:
                ReplyWith(request.Id, Monotonic.NowMs, Fuse.Opened.ForDirectIo);
                break;
            case Fuse.Opcode.Forget or Fuse.Opcode.BatchForget or Fuse.Opcode.Interrupt:
                break;
            default:
                Reply(request.Id, Monotonic.NowMs, request.Opcode == Fuse.Opcode.Release ? 0 : NotImplemented);
                break;
        }
    }

    /// <summary>A transfer ends at the end of the disk.</summary>
    private static (long Offset, int Bytes) RangeOf(ReadOnlySpan<byte> body)
    {
        Fuse.Transfer transfer = MemoryMarshal.Read<Fuse.Transfer>(body);
        return (transfer.Offset, (int)Math.Clamp(DiskBytes - transfer.Offset, 0, transfer.Bytes));
    }

    private void Read(ulong id, ReadOnlySpan<byte> body)
    {
        (long offset, int bytes) = RangeOf(body);
        State.Reads++;
        Reply(id, _model.ReadEndMs(State.Speed, StartMs, bytes), error: 0, (nint)(_blocks + offset), bytes);
    }

    private void Write(ulong id, ReadOnlySpan<byte> body)
    {
        (long offset, int bytes) = RangeOf(body);
        State.WrittenBytes += bytes;
        ReplyWith(id, _model.WriteEndMs(State.Speed, StartMs, bytes), new Fuse.Written(bytes));
        body.Slice(Fuse.TransferBytes, bytes).CopyTo(new Span<byte>(_blocks + offset, bytes));
    }

    private void Reply(ulong id, double dueMs, int error = 0, nint data = 0, int bytes = 0)
    {
        var reply = new Fuse.Reply(Fuse.ReplyBytes + bytes, error, id);
        Send(0, dueMs, new ReadOnlySpan<byte>(&reply, Fuse.ReplyBytes), data, bytes);
    }

    private void ReplyWith<T>(ulong id, double dueMs, T body)
        where T : unmanaged
    {
        Span<byte> reply = stackalloc byte[Fuse.ReplyBytes + sizeof(T)];
        MemoryMarshal.Write(reply, new Fuse.Reply(reply.Length, 0, id));
        MemoryMarshal.Write(reply[Fuse.ReplyBytes..], body);
        Send(0, dueMs, reply);
    }
}

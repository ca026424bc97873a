using System.Buffers;
using System.Runtime.InteropServices;
using KvStore.Bench.Load;

namespace KvStore.Bench.Emulation;

/// <summary>
/// The loop of a process that emulates a device: it reads messages, and writes others when they are due.
/// It reuses its buffers, so no garbage collection delays a message.
/// </summary>
internal abstract unsafe class Emulator(int stateDescriptor, int[] inputs)
{
    /// <summary>The first argument of the benchmark's program when it runs as an emulator.</summary>
    public const string Verb = "emulate";

    public const int MaxRequestBytes = 256 << 10;

    private const int NoSuchDevice = 19;
    private const int UsualMessages = 4096;
    private const double IdleMs = 1000;

    private readonly DeviceState* _state = (DeviceState*)Libc.Map(stateDescriptor, sizeof(DeviceState));
    private readonly ArrayPool<byte> _buffers = ArrayPool<byte>.Create(MaxRequestBytes, UsualMessages);
    private readonly PriorityQueue<Message, (double DueMs, long Number)> _waiting = new(UsualMessages);
    private long _scheduled;

    protected ref DeviceState State => ref *_state;

    /// <param name="descriptors">That of the shared state, and those of the devices.</param>
    public static Emulator Create(string kind, int[] descriptors) => kind == DiskEmulator.Kind
        ? new DiskEmulator(descriptors[0], descriptors[1..])
        : new LinkEmulator(descriptors[0], descriptors[1..]);

    /// <summary>Returns when the device is gone.</summary>
    public void Run()
    {
        Libc.RemoveTimerSlack();
        Libc.PollEntry[] entries = [.. inputs.Select(static input => new Libc.PollEntry(input))];
        var buffer = new byte[2 * MaxRequestBytes];
        while (true)
        {
            Libc.Wait(entries, DeliverDue());
            for (int input = 0; input < entries.Length; input++)
            {
                if (entries[input].Happened == 0)
                    continue;
                int length = (int)Libc.Read(inputs[input], buffer, buffer.Length);
                if (length > 0)
                    Receive(input, buffer.AsSpan(0, length));
                else if (Marshal.GetLastPInvokeError() == NoSuchDevice)
                    return;
            }
        }
    }

    protected abstract void Receive(int device, ReadOnlySpan<byte> message);

    /// <summary>Schedules a message. It copies the head now, and reads the tail when the message is due.</summary>
    protected void Send(int device, double dueMs, ReadOnlySpan<byte> head, nint tail = 0, int tailBytes = 0)
    {
        byte[] copy = _buffers.Rent(head.Length);
        head.CopyTo(copy);
        _waiting.Enqueue(new Message(inputs[device], copy, head.Length, tail, tailBytes), (dueMs, _scheduled++));
    }

    /// <summary>Returns the time until the next message is due.</summary>
    private double DeliverDue()
    {
        while (_waiting.TryPeek(out Message message, out (double DueMs, long) place))
        {
            double lateMs = Monotonic.NowMs - place.DueMs;
            if (lateMs < 0)
                return -lateMs;
            _waiting.Dequeue();
            State.Delivered++;
            State.LateMs += lateMs;

            // A write fails only if its request was aborted, or its host is gone.
            fixed (byte* head = message.Head)
                _ = Libc.Write(message.Descriptor, [(nint)head, message.HeadBytes, message.Tail, message.TailBytes], 2);
            _buffers.Return(message.Head);
        }
        return IdleMs;
    }

    private readonly record struct Message(int Descriptor, byte[] Head, int HeadBytes, nint Tail, int TailBytes);
}

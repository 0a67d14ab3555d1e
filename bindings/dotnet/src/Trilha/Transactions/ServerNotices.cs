using System.Collections.Concurrent;
using System.Data.Common;
using System.Reflection;
using System.Reflection.Emit;

namespace Trilha;

/// <summary>Listens to PostgreSQL's notices on a connection. It uses reflection, so that the package needs no driver.</summary>
internal sealed class ServerNotices : IDisposable
{
    private static readonly ConcurrentDictionary<Type, (Accessor? Add, Accessor? Remove)> Accessors = [];

    private readonly DbConnection connection;
    private readonly Accessor? remove;

    public ServerNotices(DbConnection connection)
    {
        this.connection = connection;
        (var add, remove) = Accessors.GetOrAdd(connection.GetType(), static type =>
            type.GetEvent("Notice") is { } found ? (Compile(found.AddMethod!), Compile(found.RemoveMethod!)) : default
        );
        add?.Invoke(connection, this);
    }

    private delegate void Accessor(DbConnection connection, ServerNotices listener);

    public TransactionReport? Report { get; private set; }

    /// <summary>Whether a commit stopped waiting for the synchronous standby.</summary>
    public bool StandbyWaitWasCancelled { get; private set; }

    public void Dispose() => remove?.Invoke(connection, this);

    // `connection.Notice += OnNotice`, or `-=`. Binding a delegate by reflection would slow every save.
    private static Accessor Compile(MethodInfo accessor)
    {
        var own = typeof(ServerNotices);
        DynamicMethod method = new(accessor.Name, null, [typeof(DbConnection), own], own, skipVisibility: true);
        var code = method.GetILGenerator();
        code.Emit(OpCodes.Ldarg_0);
        code.Emit(OpCodes.Ldarg_1);
        code.Emit(OpCodes.Ldftn, own.GetMethod(nameof(OnNotice), BindingFlags.Instance | BindingFlags.NonPublic)!);
        code.Emit(OpCodes.Newobj, accessor.GetParameters()[0].ParameterType.GetConstructors()[0]);
        code.Emit(OpCodes.Callvirt, accessor);
        code.Emit(OpCodes.Ret);
        return method.CreateDelegate<Accessor>();
    }

    private static object? Get(object? owner, string property) =>
        owner?.GetType().GetProperty(property)?.GetValue(owner);

    private void OnNotice(object sender, EventArgs arguments)
    {
        var notice = Get(arguments, "Notice");
        if (Get(notice, "SqlState") is TransactionReport.SqlState)
            Report = TransactionReport.Parse((string)Get(notice, "MessageText")!);
        else if (Get(notice, "Routine") is "SyncRepWaitForLSN")
            StandbyWaitWasCancelled = true;
    }
}

/** java Report TEXT: takes a lock, works, and saves the text unless the lock is lost. */
final class Report {
    public static void main(String[] arguments) throws Exception {
        try (Lock lock = Lock.acquire("/locks/app/report", 10)) {
            lock.renew(2000);
            System.out.println("locked, token " + lock.token);
            Thread.sleep(2000); // the work
            lock.save("/app/report", arguments[0]);
            System.out.println("saved");
        }
    }
}

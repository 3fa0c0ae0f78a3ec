import java.io.IOException;

/** java Leader NAME: runs for election again and again, and works only while it leads. */
final class Leader {
    public static void main(String[] arguments) throws Exception {
        while (true) {
            Lock lock = Lock.acquire("/locks/app/election", 3);
            System.out.println("leading, token " + lock.token);
            try {
                while (true) {
                    lock.renew(300);
                    lock.save("/app/worker", arguments[0]); // one step of the leader's work
                    Thread.sleep(200);
                }
            } catch (IOException error) {
                System.out.println("no longer leading: " + error.getMessage());
                lock.close();
            }
        }
    }
}
